package mesh

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// witnesses is how many peers are asked whether they have a route to a server that does not answer this node, and
	// witnessTime how long they may take.
	witnesses   = 3
	witnessTime = 500 * time.Millisecond
)

// verbFigures requests the statistics of a server. The built-in response is a routeList. Package monitor replaces
// it with a response that has more fields.
const verbFigures = "figures"

// routeList is the part of the response to verbFigures that every node provides.
type routeList struct {
	Routes []routeEnd `json:"routes"`
}

type routeEnd struct {
	To string `json:"to"` // server ID
}

// answerRoutes lists the peers that this node has a route to.
func (n *Mesh) answerRoutes(context.Context, string, json.RawMessage) (any, error) {
	list := routeList{Routes: []routeEnd{}}
	for _, r := range n.routes.list() {
		list.Routes = append(list.Routes, routeEnd{r.peer().ID})
	}
	return list, nil
}

// isReached reports whether one of some peers has a route to the server with that ID.
func (n *Mesh) isReached(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, witnessTime)
	defer cancel()
	peers := slices.DeleteFunc(n.routes.list(), func(r *route) bool { return !isShoal(r.peer()) || r.peer().ID == id })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	peers = peers[:min(len(peers), witnesses)]
	answers := make(chan bool, len(peers))
	for _, r := range peers {
		go func() {
			var f routeList
			err := n.Request(ctx, r.peer().ID, verbFigures, struct{}{}, &f)
			answers <- err == nil && slices.Contains(f.Routes, routeEnd{id})
		}()
	}
	reached := false
	for range peers {
		reached = <-answers || reached
	}
	return reached
}

// heardSince reports whether a server has been heard since then. If not, it is asked for a sign of life.
func (m *members) heardSince(id string, since time.Time) bool {
	if c := m.cluster.Load(); id == m.mesh.id || c.LastResponse(id).After(since) {
		return true
	}
	for _, r := range m.mesh.routes.to(id) {
		if time.Unix(0, r.State().LastInput).After(since) {
			return true
		}
		r.SendLine(pingLine)
	}
	return false
}

// lost has gossip find out whether a server lives that there is no route to any more.
func (m *members) lost(id string) {
	if c := m.cluster.Load(); c != nil {
		c.Check(id)
	}
}

package mesh

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// Up to maxWitnesses peers are asked whether they have a route to a silent server. They must respond
	// within witnessTimeout.
	maxWitnesses   = 3
	witnessTimeout = 500 * time.Millisecond
)

// figuresCommand requests the statistics of a server. The built-in response is a routeList. Package monitor replaces
// it with a response that has more fields.
const figuresCommand = "figures"

// routeList is the part of the response to figuresCommand that every server provides.
type routeList struct {
	Routes []routeEnd `json:"routes"`
}

type routeEnd struct {
	To string `json:"to"` // server ID
}

// listRoutes lists the peers that this node has a route to.
func (m *Mesh) listRoutes(context.Context, string, json.RawMessage) (any, error) {
	list := routeList{Routes: []routeEnd{}}
	for _, r := range m.routes.perPeer() {
		list.Routes = append(list.Routes, routeEnd{r.peer().ID})
	}
	return list, nil
}

// isReachedByPeers reports whether any of a few random peers has a route to the given server.
func (m *Mesh) isReachedByPeers(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	peers := slices.DeleteFunc(m.routes.perPeer(), func(r *route) bool { return !isShoal(r.peer()) || r.peer().ID == id })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	peers = peers[:min(len(peers), maxWitnesses)]
	answers := make(chan bool, len(peers))
	for _, r := range peers {
		go func() {
			var f routeList
			err := m.Request(ctx, r.peer().ID, figuresCommand, struct{}{}, &f)
			answers <- err == nil && slices.Contains(f.Routes, routeEnd{id})
		}()
	}
	reached := false
	for range peers {
		reached = <-answers || reached
	}
	return reached
}

// checkAlive reports whether a server has sent anything after since. If not, it pings the server.
func (g *members) checkAlive(id string, since time.Time) bool {
	if c := g.cluster.Load(); id == g.mesh.id || c.LastResponse(id).After(since) {
		return true
	}
	for _, r := range g.mesh.routes.to(id) {
		if time.Unix(0, r.State().LastInput).After(since) {
			return true
		}
		r.SendPing()
	}
	return false
}

// checkMember asks gossip to probe a server whose route was lost.
func (g *members) checkMember(id string) {
	if c := g.cluster.Load(); c != nil {
		c.Check(id)
	}
}

package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"shoal/node"
	"shoal/node/transport"
)

// Names of requests to peers.
const (
	detailsRequest = "connection" // for the ConnectionDetails of an ID, without Earlier
	earlierRequest = "earlier"    // for the closed connections that resemble a ClientStats
)

// maxEarlier limits the closed connections in ConnectionDetails.
const maxEarlier = 20

// ConnectionDetails describe an open or closed connection.
type ConnectionDetails struct {
	ClientStats
	// Subscribed lists the busiest subscriptions.
	Subscribed []subscriptionStats `json:"subscribed"`
	// Earlier lists the closed connections of the same client on all servers, and the failed logins from its
	// address. The latest comes first.
	Earlier []ClientStats `json:"earlier"`
}

type subscriptionStats struct {
	Subject string `json:"subject"`
	Queue   string `json:"queue"`
	Msgs    int64  `json:"msgs"`
}

// ServerName returns the name of the server with that ID, and whether the cluster has such a server.
func (m *Monitor) ServerName(id string) (string, bool) {
	for _, s := range listServers(m.source.Node()) {
		if s.ID == id {
			return s.Name, true
		}
	}
	return "", false
}

// InspectConnection describes a connection of the server with that ID.
func (m *Monitor) InspectConnection(ctx context.Context, server string, cid uint64) (d ConnectionDetails, err error) {
	n := m.source.Node()
	if err := n.Ask(ctx, server, detailsRequest, cid, &d); err != nil {
		return d, err
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	servers := listServers(n)
	parts := make([][]ClientStats, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		if s.canRespond() {
			// The overview reports a server that does not answer.
			wg.Go(func() { _ = n.Ask(ctx, s.ID, earlierRequest, d.ClientStats, &parts[i]) })
		}
	}
	wg.Wait()
	d.Earlier = slices.Concat(parts...)
	slices.SortStableFunc(d.Earlier, func(a, b ClientStats) int { return cmp.Compare(b.Stop, a.Stop) })
	d.Earlier = firstOf(d.Earlier, maxEarlier)
	return d, nil
}

// ownClient describes a client of this node.
func (m *Monitor) ownClient(c *node.Connection) ClientStats {
	s := clientStats(c)
	s.Server, s.ServerID = m.source.Node().Name(), m.source.Node().ID()
	return s
}

func (m *Monitor) answerDetails(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var cid uint64
	if json.Unmarshal(body, &cid) != nil || cid == 0 {
		return nil, errors.New("the ID of the connection is missing")
	}
	found, _ := m.source.Node().Connections(node.ConnectionQuery{State: node.ConnectionAny, ID: cid, Subscribed: true})
	if len(found) == 0 {
		return nil, fmt.Errorf("there is no record of connection %d", cid)
	}
	d, subs := ConnectionDetails{ClientStats: m.ownClient(&found[0])}, found[0].Subscribed
	slices.SortFunc(subs, func(a, b node.Subscription) int {
		return cmp.Or(cmp.Compare(b.Msgs, a.Msgs), cmp.Compare(a.Subject, b.Subject))
	})
	for _, s := range firstOf(subs, maxResults) {
		d.Subscribed = append(d.Subscribed, subscriptionStats{fmt.Sprintf("%.256s", s.Subject), fmt.Sprintf("%.64s", s.Queue), s.Msgs})
	}
	return d, nil
}

func (m *Monitor) answerEarlier(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var client ClientStats
	if err := json.Unmarshal(body, &client); err != nil {
		return nil, err
	}
	var list []ClientStats
	closed, _ := m.source.Node().Connections(node.ConnectionQuery{State: node.ConnectionClosed, Sort: "stop"})
	for i := 0; i < len(closed) && len(list) < maxEarlier; i++ {
		if c := m.ownClient(&closed[i]); c.resembles(&client) {
			list = append(list, c)
		}
	}
	return list, nil
}

// resembles reports whether a closed connection probably came from the same program as another. A client with a name
// may have changed its address.
func (c *ClientStats) resembles(other *ClientStats) bool {
	switch {
	case c.ServerID == other.ServerID && c.ID == other.ID:
		return false
	case c.Reason == string(transport.ReasonAuthFailure):
		return c.IP == other.IP
	}
	return c.Name == other.Name && c.Account == other.Account && c.User == other.User && (c.Name != "" || c.IP == other.IP)
}

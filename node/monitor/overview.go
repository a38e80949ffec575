package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"shoal/membership"
	"shoal/node"
)

// ServerStats are the statistics that a server sends for an overview of the cluster.
type ServerStats struct {
	Version       string        `json:"version"`
	Start         int64         `json:"start"` // in Unix milliseconds
	Connections   uint64        `json:"connections"`
	Subscriptions int           `json:"subscriptions"`
	SlowConsumers uint64        `json:"slow_consumers"` // since the start
	Pending       int64         `json:"pending"`        // bytes buffered for clients and peers
	Samples       []Sample      `json:"samples"`        // the last ten minutes, or only the latest sample
	Routes        []RouteStats  `json:"routes"`
	Subjects      []SubjectRate `json:"subjects"` // the busiest subjects
	// Settings should be equal on all servers. They are keyed by section and name, and sent only if some
	// differ.
	Settings map[string]map[string]string `json:"settings,omitempty"`
	// Alone explains why the server reaches none of its configured peers. It is empty otherwise.
	Alone string `json:"alone,omitempty"`
	// Unreached lists the configured route addresses that have no connection.
	Unreached []string `json:"unreached,omitempty"`
	// Slow lists current and recently closed slow consumers.
	Slow      []ClientStats  `json:"slow"`
	Warnings  []node.Warning `json:"warnings,omitempty"`
	Draining  bool           `json:"draining,omitempty"`
	Resources *Resources     `json:"resources,omitempty"`
}

// RouteStats describe the route from a server to one peer.
type RouteStats struct {
	To      string  `json:"to"`     // the peer's server ID
	RTT     float64 `json:"rtt_ms"` // 0 if it is not known yet
	Msgs    float64 `json:"msgs"`   // in both directions, per second
	Bytes   float64 `json:"bytes"`
	Pending int     `json:"pending"` // buffered bytes
}

// ClusterServer describes one server of the cluster as this node sees it.
type ClusterServer struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Self bool   `json:"self,omitempty"`
	// Foreign is true if the server is not a shoal node.
	Foreign bool `json:"foreign,omitempty"`
	// Liveness and State come from gossip. A server without gossip is alive while it has a route, and suspect
	// while that route is silent. A configured peer without a route has the liveness "no route".
	Liveness string  `json:"liveness"`
	State    string  `json:"state,omitempty"`
	Since    int64   `json:"since,omitempty"` // last change of Liveness, in Unix milliseconds
	Version  string  `json:"version,omitempty"`
	Client   string  `json:"client,omitempty"` // address for clients
	Route    string  `json:"route,omitempty"`  // address for peers
	RTT      float64 `json:"rtt_ms,omitempty"`
	// Stats is nil if the server was not queried or did not respond. Silent holds the error in the second
	// case.
	Stats  *ServerStats `json:"figures,omitempty"`
	Silent string       `json:"silent,omitempty"`
}

// noRoute is the liveness of a configured peer that has no route and is unknown to gossip.
const noRoute = "no route"

// canRespond reports whether the server is a shoal node that has a known ID and has not left.
func (s *ClusterServer) canRespond() bool {
	return !s.Foreign && s.Liveness != membership.Left.String() && s.Liveness != noRoute
}

// statsRequest is the name of the request for ServerStats. Peers also read the routes in the response, to
// detect failures.
const statsRequest = "figures"

// queryTimeout limits the wait for the responses of all servers.
const queryTimeout = time.Second

// statsQuery selects the optional parts of ServerStats.
type statsQuery struct {
	History   bool `json:"history"`
	Settings  bool `json:"settings"`
	Resources bool `json:"resources"`
}

// serverStats returns the statistics of this node.
func (m *Monitor) serverStats(ctx context.Context, q statsQuery) (*ServerStats, error) {
	n := m.source.Node()
	s := n.Stats()
	f := &ServerStats{
		Version:       node.Version,
		Start:         s.Start.UnixMilli(),
		Connections:   s.Connections,
		Subscriptions: s.Subscriptions,
		SlowConsumers: s.SlowConsumers,
		Pending:       s.PendingBytes,
		Samples:       m.history.get(q.History),
		Routes:        []RouteStats{},
		Subjects:      m.history.watchSubjects(time.Now()),
		Alone:         n.Alone(),
		Draining:      n.Draining(),
		Slow:          m.slowClients(),
		Warnings:      slices.Concat(n.Warnings(), m.storeWarnings()),
	}
	for _, u := range n.Unreached() {
		f.Unreached = append(f.Unreached, u.Addr)
	}
	if q.Resources {
		f.Resources = m.resources()
	}
	if q.Settings {
		status, err := n.StatusOf(ctx, n.ID())
		if err != nil {
			return nil, fmt.Errorf("read settings: %w", err)
		}
		f.Settings = status.Settings
	}
	at := make(map[string]int) // index by peer, because a peer may have several connections
	for _, r := range n.Routes() {
		id := r.RemoteID
		i, ok := at[id]
		if !ok {
			i = len(f.Routes)
			at[id] = i
			f.Routes = append(f.Routes, RouteStats{To: id, RTT: milliseconds(r.RTT)})
		}
		rate := m.history.routeRate(r.ID)
		f.Routes[i].Msgs += rate.Msgs
		f.Routes[i].Bytes += rate.Bytes
		f.Routes[i].Pending += r.Pending
	}
	return f, nil
}

// answerStats handles a statsRequest.
func (m *Monitor) answerStats(ctx context.Context, _ string, body json.RawMessage) (any, error) {
	var q statsQuery
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	return m.serverStats(ctx, q)
}

func milliseconds(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond)) / float64(time.Millisecond)
}

// Overview returns all servers of the cluster with their statistics. If history is true, it includes the
// samples of the last ten minutes. It waits at most one second for peers.
func (m *Monitor) Overview(ctx context.Context, history bool) []ClusterServer {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	list := listServers(m.source.Node())
	q := statsQuery{History: history, Resources: true, Settings: len(m.source.Node().Drift()) > 0}
	var wg sync.WaitGroup
	for i := range list {
		s := &list[i]
		if !s.canRespond() {
			continue
		}
		wg.Go(func() {
			var f ServerStats
			if err := m.source.Node().Ask(ctx, s.ID, statsRequest, q, &f); err != nil {
				s.Silent = err.Error()
				return
			}
			if f.Version == "" { // the built-in response, which lists only routes
				s.Silent = s.Name + " runs without a monitor"
				return
			}
			s.Stats = &f
			if f.Draining && s.State != membership.LameDuck.String() {
				s.State = membership.Draining.String() // gossip may be late or off
			}
		})
	}
	wg.Wait()
	return list
}

// listServers returns the members of the cluster, the peers without gossip, and the configured peers without
// a route.
func listServers(n *node.Node) []ClusterServer {
	var list []ClusterServer
	known := make(map[string]bool)
	for _, m := range n.Members() {
		known[m.ID] = true
		list = append(list, ClusterServer{
			ID: m.ID, Name: m.Name, Self: m.Self, Liveness: m.Liveness.String(), State: m.State.String(),
			Since: m.Since.UnixMilli(), Version: m.Version, Client: m.Client, Route: m.Route, RTT: milliseconds(m.RTT),
		})
	}
	if !known[n.ID()] {
		list = append(list, ClusterServer{
			ID: n.ID(), Name: n.Name(), Self: true, Liveness: membership.Alive.String(), Version: node.Version,
		})
	}
	for _, r := range n.Routes() {
		if !known[r.RemoteID] {
			known[r.RemoteID] = true
			list = append(list, serverOfRoute(&r))
		}
	}
	for _, u := range n.Unreached() {
		s := ClusterServer{ID: u.Addr, Name: u.Name, Liveness: noRoute, Route: u.Addr}
		if !u.Since.IsZero() {
			s.Since = u.Since.UnixMilli()
		}
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b ClusterServer) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// serverOfRoute describes a peer that does not gossip.
func serverOfRoute(r *node.RouteInfo) ClusterServer {
	s := ClusterServer{
		ID: r.RemoteID, Name: r.RemoteName, Foreign: !r.Shoal, Liveness: membership.Alive.String(),
		Version: r.Version, Route: net.JoinHostPort(r.IP, strconv.Itoa(r.Port)), RTT: milliseconds(r.RTT),
	}
	if !r.Silent.IsZero() {
		s.Liveness, s.Since = membership.Suspect.String(), r.Silent.UnixMilli()
	}
	return s
}

package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/snapshot"
	"shoal/node/transport"
)

// sessions is the registry of a broker's sessions. It also keeps the totals of closed sessions.
type sessions struct {
	numClosed atomic.Uint64 // counts closed sessions; caches watch it

	mu           sync.Mutex // guards the rest
	lastID       uint64
	clients      map[uint64]*Client
	routes       map[uint64]*Route
	locals       map[*Local]struct{}
	closed       map[*account]*counters.Totals
	closedRoutes counters.Totals
}

func (t *sessions) init() {
	t.clients, t.routes = make(map[uint64]*Client), make(map[uint64]*Route)
	t.locals, t.closed = make(map[*Local]struct{}), make(map[*account]*counters.Totals)
}

// newID returns an ID that no session has had.
func (t *sessions) newID() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastID++
	return t.lastID
}

// addClient registers a client.
func (t *sessions) addClient(c *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clients[c.ID] = c
	c.penalties.set(PenaltyLeaving, c.broker.draining.Load()) // under the lock, so that SetDraining misses no client
}

func (t *sessions) removeClient(c *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.clients, c.ID)
	t.closedTotals(c.account.Load()).Count(c.traffic(), c.stats.Load())
	t.numClosed.Add(1)
}

// allClients returns the clients, the oldest first.
func (t *sessions) allClients() []*Client {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.clients))
	t.mu.Unlock()
	slices.SortFunc(all, func(a, b *Client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// clientConns lists the connections of all clients, each with the name of its account.
func (t *sessions) clientConns(yield func(*transport.Conn, string) bool) {
	for _, c := range t.allClients() {
		if !yield(&c.Conn, c.Account()) {
			return
		}
	}
}

func (t *sessions) addRoute(r *Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.routes[r.ID] = r
}

func (t *sessions) removeRoute(r *Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.routes, r.ID)
	t.closedRoutes.Count(r.traffic(), r.stats.Load())
	t.numClosed.Add(1)
}

func (t *sessions) allRoutes() []*Route {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.routes))
}

func (t *sessions) addLocal(l *Local) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.locals[l] = struct{}{}
}

func (t *sessions) removeLocal(l *Local) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.locals, l)
	t.numClosed.Add(1)
}

func (t *sessions) allLocals() []*Local {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.locals))
}

// totals returns the traffic of all clients and of all routes, including those that have ended.
func (t *sessions) totals() (clients, routes counters.Totals) {
	t.mu.Lock()
	openClients, openRoutes := slices.Collect(maps.Values(t.clients)), slices.Collect(maps.Values(t.routes))
	for _, closed := range t.closed {
		clients.Merge(closed)
	}
	routes = t.closedRoutes
	t.mu.Unlock()
	for _, c := range openClients {
		clients.Count(c.traffic(), c.stats.Load())
	}
	for _, r := range openRoutes {
		routes.Count(r.traffic(), r.stats.Load())
	}
	return clients, routes
}

// byAccount returns the traffic of each account's clients, including those that have ended.
func (t *sessions) byAccount() map[*account]counters.Traffic {
	t.mu.Lock()
	accountOf := make(map[*Client]*account, len(t.clients)) // read together with closed, since a move changes both
	for _, c := range t.clients {
		accountOf[c] = c.account.Load()
	}
	sums := make(map[*account]counters.Traffic, len(t.closed))
	for a, closed := range t.closed {
		sums[a] = closed.Traffic
	}
	t.mu.Unlock()
	for c, a := range accountOf {
		sum := sums[a]
		sum.Add(c.traffic())
		sums[a] = sum
	}
	return sums
}

// closedTotals returns the totals of the clients that have left an account. The caller holds mu.
func (t *sessions) closedTotals(a *account) *counters.Totals {
	if t.closed[a] == nil {
		t.closed[a] = new(counters.Totals)
	}
	return t.closed[a]
}

// moveClient changes a client's account. Its traffic so far stays with the old account.
func (t *sessions) moveClient(c *Client, to *account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if soFar := c.traffic(); soFar != (counters.Traffic{}) {
		t.closedTotals(c.account.Load()).Traffic.Add(soFar)
		t.closedTotals(to).Subtract(soFar) // may wrap around; the client's own counters make up for it
	}
	c.account.Store(to)
}

func (t *sessions) all() []*Session {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]*Session, 0, len(t.clients)+len(t.routes))
	for _, c := range t.clients {
		all = append(all, &c.Session)
	}
	for _, r := range t.routes {
		all = append(all, &r.Session)
	}
	return all
}

// describe fills in the registry's part of s, and returns the traffic of the clients that have left or are leaving.
func (t *sessions) describe(s *snapshot.Broker) map[*account]counters.Traffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.LastID, s.ClosedRoutes = t.lastID, t.closedRoutes
	closed := make(map[*account]counters.Traffic)
	for a, totals := range t.closed {
		closed[a] = totals.Traffic
	}
	for _, c := range t.clients {
		if c.Ending() != nil {
			sum := c.traffic()
			sum.Add(closed[c.account.Load()])
			closed[c.account.Load()] = sum
		}
	}
	return closed
}

// restore is the reverse of describe.
func (t *sessions) restore(s *snapshot.Broker, closed map[*account]*counters.Totals) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastID, t.closedRoutes, t.closed = s.LastID, s.ClosedRoutes, closed
}

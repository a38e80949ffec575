package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/pubsub/counters"
	"shoal/node/transport"
)

// sessions is the registry of a broker's sessions. It also keeps the totals of closed sessions.
type sessions struct {
	numClosed atomic.Uint64 // counts closed sessions; caches watch it

	mu           sync.Mutex // guards the rest
	lastID       uint64
	reserved     map[uint64]bool // IDs of sessions that are about to be added
	clients      map[uint64]*Client
	routes       map[uint64]*Route
	locals       map[*Local]struct{}
	closed       map[*account]*counters.Totals
	closedRoutes counters.Totals
}

func (t *sessions) init() {
	t.reserved = make(map[uint64]bool)
	t.clients, t.routes = make(map[uint64]*Client), make(map[uint64]*Route)
	t.locals, t.closed = make(map[*Local]struct{}), make(map[*account]*counters.Totals)
}

// newID reserves an ID that no session has had.
func (t *sessions) newID() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastID++
	t.reserved[t.lastID] = true
	return t.lastID
}

// reserveID reserves the ID of a restored session, and reports false if it is in use.
func (t *sessions) reserveID(id uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastID = max(t.lastID, id)
	return t.clients[id] == nil && t.routes[id] == nil && addOnce(t.reserved, id)
}

func (t *sessions) releaseID(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.reserved, id)
}

// addTraffic adds the traffic that an account had in another broker to the totals.
func (t *sessions) addTraffic(a *account, clients, routes counters.Traffic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closedTotals(a).Traffic.Add(clients)
	t.closedRoutes.Traffic.Add(routes)
}

// addClient registers a client. The earlier traffic of a restored client does not count in the totals.
func (t *sessions) addClient(c *Client) {
	earlier := c.traffic()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.reserved, c.ID)
	t.clients[c.ID] = c
	c.penalties.set(PenaltyLeaving, c.broker.draining.Load()) // under the lock, so that SetDraining misses no client
	t.closedTotals(c.account.Load()).Subtract(earlier)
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
	earlier := r.traffic()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.reserved, r.ID)
	t.routes[r.ID] = r
	t.closedRoutes.Subtract(earlier)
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

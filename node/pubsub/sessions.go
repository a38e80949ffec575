package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/transport"
)

// sessions are the sessions of a broker, and the totals of those that have ended.
type sessions struct {
	left atomic.Uint64 // how many have ended; caches watch it

	mu         sync.Mutex // guards the rest
	lastID     uint64
	reserved   map[uint64]bool // IDs of sessions that are about to be added
	clients    map[uint64]*Client
	routes     map[uint64]*Route
	locals     map[*Local]struct{}
	gone       map[*account]*past
	goneRoutes past
}

func (t *sessions) init() {
	t.reserved = make(map[uint64]bool)
	t.clients, t.routes = make(map[uint64]*Client), make(map[uint64]*Route)
	t.locals, t.gone = make(map[*Local]struct{}), make(map[*account]*past)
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
func (t *sessions) addTraffic(a *account, clients, routes traffic) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.past(a).traffic.add(clients)
	t.goneRoutes.traffic.add(routes)
}

// addClient registers a client. The earlier traffic of a restored client does not count in the totals.
func (t *sessions) addClient(c *Client) {
	earlier := c.traffic()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.reserved, c.ID)
	t.clients[c.ID] = c
	t.past(c.home.Load()).subtract(earlier)
}

func (t *sessions) removeClient(c *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.clients, c.ID)
	t.past(c.home.Load()).count(&c.Session)
	t.left.Add(1)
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
	t.goneRoutes.subtract(earlier)
}

func (t *sessions) removeRoute(r *Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.routes, r.ID)
	t.goneRoutes.count(&r.Session)
	t.left.Add(1)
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
	t.left.Add(1)
}

func (t *sessions) allLocals() []*Local {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.locals))
}

// totals returns the traffic of all clients and of all routes, including those that have ended.
func (t *sessions) totals() (clients, routes past) {
	t.mu.Lock()
	openClients, openRoutes := slices.Collect(maps.Values(t.clients)), slices.Collect(maps.Values(t.routes))
	for _, gone := range t.gone {
		clients.merge(gone)
	}
	routes = t.goneRoutes
	t.mu.Unlock()
	for _, c := range openClients {
		clients.count(&c.Session)
	}
	for _, r := range openRoutes {
		routes.count(&r.Session)
	}
	return clients, routes
}

// byAccount returns the traffic of each account's clients, including those that have ended.
func (t *sessions) byAccount() map[*account]traffic {
	t.mu.Lock()
	homes := make(map[*Client]*account, len(t.clients)) // read together with gone, since a move changes both
	for _, c := range t.clients {
		homes[c] = c.home.Load()
	}
	sums := make(map[*account]traffic, len(t.gone))
	for a, gone := range t.gone {
		sums[a] = gone.traffic
	}
	t.mu.Unlock()
	for c, home := range homes {
		sum := sums[home]
		sum.add(c.traffic())
		sums[home] = sum
	}
	return sums
}

// past returns what clients that have left an account are remembered by. The caller holds the lock.
func (t *sessions) past(a *account) *past {
	if t.gone[a] == nil {
		t.gone[a] = new(past)
	}
	return t.gone[a]
}

// moves has a client go to another account. What it has sent and received until now stays with the old one.
func (t *sessions) moves(c *Client, to *account) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if until := c.traffic(); until != (traffic{}) {
		t.past(c.home.Load()).traffic.add(until)
		t.past(to).subtract(until) // below zero, which adding what the client has makes up for
	}
	c.home.Store(to)
}

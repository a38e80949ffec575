package clients

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"shoal/node/transport"
	"shoal/throttle"
	"shoal/wire"
)

// registry holds the connected clients and enforces their limit.
type registry struct {
	mu        sync.Mutex // guards the fields below, and ticket and loggedIn of each client
	max       int
	byID      map[uint64]*client
	lobby     throttle.Lobby    // the clients that have not logged in yet
	loggedIn  int               // the number of clients that have logged in
	closed    *transport.Ending // if set, the reason to refuse all clients from now on
	suspended *transport.Ending // if set, the reason to refuse clients for now
	empty     chan struct{}     // closed when the registry is closed and has no clients
}

func (r *registry) init(max int) {
	r.max = max
	r.byID = make(map[uint64]*client)
	r.empty = make(chan struct{})
}

// add registers a client and counts the goroutine of its reader, or returns the reason to refuse it. If the
// server is full or out of file descriptors, add evicts a client that has not logged in yet, possibly c
// itself.
func (r *registry) add(c *client) *transport.Ending {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed != nil {
		return r.closed
	}
	if r.suspended != nil {
		return r.suspended
	}
	c.ticket = r.lobby.Add(c.Addr(), func() { c.End(tooManyClients) })
	free := r.max - r.loggedIn
	if c.server.engine.OutOfFiles() {
		free = min(free, 0)
	}
	switch surplus := r.lobby.Shed(free); surplus {
	case nil:
	case c.ticket:
		return tooManyClients
	default:
		surplus.Evict()
	}
	r.byID[c.ID] = c
	// Count under the lock, so that a closing server waits for every client that it has accepted.
	c.server.engine.Goroutines.Add(1)
	return nil
}

// tooManyClients ends clients above the connection limit.
var tooManyClients = &transport.Ending{Reason: transport.ReasonMaxConnections, Text: wire.TextMaxConnections}

// updateAddr moves a client within the lobby to the address from its PROXY header.
func (r *registry) updateAddr(c *client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.ticket.Leave() {
		c.ticket = r.lobby.Add(c.Addr(), c.ticket.Evict)
	}
}

// confirm moves an admitted client out of the lobby. It reports false if the client was evicted first. It
// reports true for an unregistered client, because a stopping server still reads the last messages of refused
// clients.
func (r *registry) confirm(c *client) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID[c.ID] != c {
		return true
	}
	if !c.loggedIn && c.ticket.Leave() {
		c.loggedIn = true
		r.loggedIn++
	}
	return c.loggedIn
}

// setLimit changes the connection limit and ends the excess clients: first from the lobby, then the newest.
func (r *registry) setLimit(limit int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.max = limit
	for c := r.lobby.Shed(limit - r.loggedIn); c != nil; c = r.lobby.Shed(limit - r.loggedIn) {
		c.Evict()
	}
	if r.loggedIn <= limit {
		return
	}
	list := slices.DeleteFunc(r.sorted(), func(c *client) bool { return !c.loggedIn })
	for _, c := range list[max(0, limit):] {
		c.End(tooManyClients)
	}
}

// evictOne ends a client that has not logged in yet, to free its file descriptor.
func (r *registry) evictOne() {
	if c := r.lobby.Shed(0); c != nil {
		c.Evict()
	}
}

// suspend refuses new clients with e, or accepts them again if e is nil.
func (r *registry) suspend(e *transport.Ending) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspended = e
}

// suspension returns the argument of the last suspend.
func (r *registry) suspension() *transport.Ending {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.suspended
}

func (r *registry) remove(c *client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID[c.ID] == c {
		delete(r.byID, c.ID)
		if c.loggedIn {
			r.loggedIn--
		} else {
			c.ticket.Leave()
		}
		if r.closed != nil && len(r.byID) == 0 {
			close(r.empty)
		}
	}
}

// get returns the client with that ID, or nil.
func (r *registry) get(id uint64) *client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byID[id]
}

// count returns how many clients are connected.
func (r *registry) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byID)
}

// all returns the clients in the order in which they connected.
func (r *registry) all() []*client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sorted()
}

// sorted is all for a caller that holds the lock.
func (r *registry) sorted() []*client {
	all := slices.Collect(maps.Values(r.byID))
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// close refuses all future clients with e.
func (r *registry) close(e *transport.Ending) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed == nil {
		r.closed = e
		if len(r.byID) == 0 {
			close(r.empty)
		}
	}
}

// Stats count the clients of a server.
type Stats struct {
	// Connections counts the connected clients, and TotalConnections all clients so far.
	Connections      int
	TotalConnections uint64
	// Full reports whether the clients that have logged in have reached the limit.
	Full bool
}

// Stats returns the current counts.
func (s *Server) Stats() Stats {
	r := &s.clients
	r.mu.Lock()
	defer r.mu.Unlock()
	return Stats{len(r.byID), s.totalConnections.Load(), r.loggedIn >= r.max}
}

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

// clients are the connected clients of a node.
type registry struct {
	mu        sync.Mutex // guards the rest, and newcomer and loggedIn of each client
	max       int
	byID      map[uint64]*client
	newcomers throttle.Lobby    // those that have not logged in yet
	loggedIn  int               // how many have
	closed    *transport.Ending // why nobody may connect any more
	held      *transport.Ending // why nobody may connect for the time being
	empty     chan struct{}     // closed when nobody is connected and nobody may connect any more
}

func (t *registry) init(max int) {
	t.max = max
	t.byID = make(map[uint64]*client)
	t.empty = make(chan struct{})
}

// add registers a client, for which a goroutine is going to be started, or says why it is refused. When there are
// too many, or no descriptor is left for another one, one that has not logged in yet gives way, which may be this one.
func (t *registry) add(c *client) *transport.Ending {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed != nil {
		return t.closed
	}
	if t.held != nil {
		return t.held
	}
	c.newcomer = t.newcomers.Add(c.Addr(), func() { c.End(tooManyClients) })
	room := t.max - t.loggedIn
	if c.server.engine.OutOfFiles() {
		room = min(room, 0)
	}
	switch surplus := t.newcomers.Shed(room); surplus {
	case nil:
	case c.newcomer:
		return tooManyClients
	default:
		surplus.Evict()
	}
	t.byID[c.ID] = c
	// Under the lock, so that a node that has refused everybody waits for all who came before.
	c.server.engine.Goroutines.Add(1)
	return nil
}

// tooManyClients is how clients end that are more than may be.
var tooManyClients = &transport.Ending{Reason: transport.ReasonMaxConnections, Text: wire.TextMaxConnections}

// relocate counts a client at the address that a proxy has told.
func (t *registry) relocate(c *client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.newcomer.Leave() {
		c.newcomer = t.newcomers.Add(c.Addr(), c.newcomer.Evict)
	}
}

// confirm has a client that has logged in, or need not, keep its place. It reports false if it has lost that. One that
// was refused has none to lose, and may yet be heard out.
func (t *registry) confirm(c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[c.ID] != c {
		return true
	}
	if !c.loggedIn && c.newcomer.Leave() {
		c.loggedIn = true
		t.loggedIn++
	}
	return c.loggedIn
}

// limit changes how many clients there may be, and ends those that are too many: first some that have not logged
// in, then the most recent ones.
func (t *registry) limit(most int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.max = most
	for c := t.newcomers.Shed(most - t.loggedIn); c != nil; c = t.newcomers.Shed(most - t.loggedIn) {
		c.Evict()
	}
	if t.loggedIn <= most {
		return
	}
	list := slices.DeleteFunc(t.sorted(), func(c *client) bool { return !c.loggedIn })
	for _, c := range list[max(0, most):] {
		c.End(tooManyClients)
	}
}

// makeRoom ends a client that has not logged in yet, as somebody else needs its descriptor.
func (t *registry) makeRoom() {
	if c := t.newcomers.Shed(0); c != nil {
		c.Evict()
	}
}

// hold lets nobody connect for the time being, or everybody again if e is nil.
func (t *registry) hold(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held = e
}

func (t *registry) remove(c *client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[c.ID] == c {
		delete(t.byID, c.ID)
		if c.loggedIn {
			t.loggedIn--
		} else {
			c.newcomer.Leave()
		}
		if t.closed != nil && len(t.byID) == 0 {
			close(t.empty)
		}
	}
}

// get returns the client of that number, or nil.
func (t *registry) get(id uint64) *client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id]
}

// count returns how many clients are connected.
func (t *registry) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byID)
}

// all returns the clients in the order in which they connected.
func (t *registry) all() []*client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sorted()
}

// sorted is all for a caller that holds the lock.
func (t *registry) sorted() []*client {
	all := slices.Collect(maps.Values(t.byID))
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

func (t *registry) refuse(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed == nil {
		t.closed = e
		if len(t.byID) == 0 {
			close(t.empty)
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
	t := &s.clients
	t.mu.Lock()
	defer t.mu.Unlock()
	return Stats{len(t.byID), s.totalConnections.Load(), t.loggedIn >= t.max}
}

package node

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
type clients struct {
	mu        sync.Mutex // guards the rest, and newcomer and loggedIn of each client
	max       int
	byID      map[uint64]*client
	newcomers throttle.Lobby    // those that have not logged in yet
	loggedIn  int               // how many have
	closed    *transport.Ending // why nobody may connect any more
	held      *transport.Ending // why nobody may connect for the time being
	empty     chan struct{}     // closed when nobody is connected and nobody may connect any more
}

func (t *clients) init(max int) {
	t.max = max
	t.byID = make(map[uint64]*client)
	t.empty = make(chan struct{})
}

// add registers a client, for which a goroutine is going to be started, or says why it is refused. When there are
// too many, or no descriptor is left for another one, one that has not logged in yet gives way, which may be this one.
func (t *clients) add(c *client) *transport.Ending {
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
	if c.node.engine.OutOfFiles() {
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
	c.node.engine.Goroutines.Add(1)
	return nil
}

// tooManyClients is how clients end that are more than may be.
var tooManyClients = &transport.Ending{Reason: transport.ReasonMaxConnections, Text: wire.TextMaxConnections}

// relocate counts a client at the address that a proxy has told.
func (t *clients) relocate(c *client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.newcomer.Leave() {
		c.newcomer = t.newcomers.Add(c.Addr(), c.newcomer.Evict)
	}
}

// confirm has a client that has logged in, or need not, keep its place. It reports false if it has lost that. One that
// was refused has none to lose, and may yet be heard out.
func (t *clients) confirm(c *client) bool {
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
func (t *clients) limit(most int) {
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
func (t *clients) makeRoom() {
	if c := t.newcomers.Shed(0); c != nil {
		c.Evict()
	}
}

// full reports whether as many clients have logged in as may be.
func (t *clients) full() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.loggedIn >= t.max
}

// hold lets nobody connect for the time being, or everybody again if e is nil.
func (t *clients) hold(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held = e
}

func (t *clients) remove(c *client) {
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
func (t *clients) get(id uint64) *client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id]
}

// count returns how many clients are connected.
func (t *clients) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byID)
}

// all returns the clients in the order in which they connected.
func (t *clients) all() []*client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sorted()
}

// sorted is all for a caller that holds the lock.
func (t *clients) sorted() []*client {
	all := slices.Collect(maps.Values(t.byID))
	slices.SortFunc(all, func(a, b *client) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// close ends all clients in good order and refuses new ones.
func (t *clients) close(e *transport.Ending) {
	t.refuse(e)
	for _, c := range t.all() {
		c.End(e)
	}
}

// cut ends all clients at once.
func (t *clients) cut(e *transport.Ending) {
	t.refuse(e)
	var cutting sync.WaitGroup
	for _, c := range t.all() {
		cutting.Go(func() { c.Cut(e) }) // waits for whoever reads from the socket, and that may take its turn
	}
	cutting.Wait()
}

func (t *clients) refuse(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed == nil {
		t.closed = e
		if len(t.byID) == 0 {
			close(t.empty)
		}
	}
}

package mesh

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
)

// routes is the table of all connections to peers.
type routes struct {
	mu     sync.Mutex // guards the rest
	all    map[*route]struct{}
	links  map[string]*link  // the registered routes, by peer ID
	closed *transport.Ending // set once new connections are refused
}

func (t *routes) init() {
	t.all, t.links = make(map[*route]struct{}), make(map[string]*link)
}

// add records a new connection and counts the goroutine of its reader. It reports false if the table is
// closed.
func (t *routes) add(r *route) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed != nil {
		return false
	}
	t.all[r] = struct{}{}
	// Counting under the lock makes a shutdown wait for every connection that was not refused.
	r.mesh.engine.Goroutines.Add(1)
	return true
}

// register puts r in its slot, or returns the route that occupies it. first is true if r is the only route to
// its peer.
func (t *routes) register(r *route) (first bool, old *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[r.peer().ID]
	if l == nil {
		l = &link{routes: make(map[string]*route)}
		t.links[r.peer().ID] = l
	}
	if old := l.routes[r.slot]; old != nil {
		return false, old
	}
	l.routes[r.slot] = r
	return len(l.routes) == 1, nil
}

// unregister frees the slot of r. It reports whether r was the last route to its peer.
func (t *routes) unregister(r *route) (last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.peer() == nil {
		return false
	}
	l := t.links[r.peer().ID]
	if l == nil || l.routes[r.slot] != r {
		return false
	}
	delete(l.routes, r.slot)
	if len(l.routes) == 0 {
		delete(t.links, r.peer().ID)
		return true
	}
	return false
}

// remove deletes a closed connection, and notifies the dialer, gossip and the host.
func (t *routes) remove(r *route) {
	t.mu.Lock()
	delete(t.all, r)
	stops := t.closed != nil
	t.mu.Unlock()
	m := r.mesh
	if t.unregister(r) {
		m.targets.markDisconnected(r.peer().ID, time.Now(), r.attempt != nil, r.leaving.Load())
		m.peerLog.markDisconnected(r.peer().ID, time.Now())
		if !stops && !r.leaving.Load() {
			m.members.checkMember(r.peer().ID)
		}
		m.host.PeersChanged()
	}
	if r.attempt != nil && !r.registered.Load() {
		if r.attempt.pooled {
			t.poolDialed(r.attempt.id, r.attempt.poolIndex, false)
		} else {
			m.attemptEnded(r)
		}
	}
	m.wakeDialer() // a pool may have lost a connection
	m.readiness.check()
}

// inSlot returns the route to a peer in the given slot, or nil.
func (t *routes) inSlot(id, slot string) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[id]; l != nil {
		return l.routes[slot]
	}
	return nil
}

// forget deletes a connection that stays open as a stream or in another process.
func (t *routes) forget(r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.all, r)
}

// to returns all registered routes to a peer.
func (t *routes) to(id string) []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[id]; l != nil {
		return slices.Collect(maps.Values(l.routes))
	}
	return nil
}

// has reports whether there is a registered route to a peer.
func (t *routes) has(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.links[id] != nil
}

// perPeer returns one registered route for each peer, the oldest first.
func (t *routes) perPeer() []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]*route, 0, len(t.links))
	for _, l := range t.links {
		list = append(list, l.first())
	}
	sortByAge(list)
	return list
}

// registered returns all registered connections, the oldest first.
func (t *routes) registered() []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []*route
	for _, l := range t.links {
		list = slices.AppendSeq(list, maps.Values(l.routes))
	}
	sortByAge(list)
	return list
}

// synchronized reports whether every peer has sent all its interest.
func (t *routes) synchronized() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.links {
		carried := false
		for _, r := range l.routes {
			if !r.synced.Load() {
				return false
			}
			carried = carried || r.Scope().Includes(pubsub.GlobalAccount)
		}
		if !carried {
			return false
		}
	}
	return true
}

func sortByAge(list []*route) {
	slices.SortFunc(list, func(a, b *route) int { return cmp.Compare(a.ID, b.ID) })
}

// connections returns all connections, including those in the handshake.
func (t *routes) connections() []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]*route, 0, len(t.all))
	for r := range t.all {
		list = append(list, r)
	}
	return list
}

// announceClusterName sends shoal peers the cluster name that was adopted on the route from. It ends the
// routes to other servers, which cannot rename a route.
func (t *routes) announceClusterName(from *route) {
	for _, r := range t.registered() {
		switch {
		case r == from || from.peer() != nil && r.peer().ID == from.peer().ID:
		case isShoal(r.peer()):
			r.SendLine(r.mesh.routeInfo(r).Append(nil))
		default:
			r.End(&transport.Ending{Reason: transport.ReasonClusterName})
		}
	}
}

// broadcast sends a line to all peers.
func (t *routes) broadcast(line []byte) {
	for _, r := range t.perPeer() {
		r.SendLine(line)
	}
}

// refuse makes add fail from now on.
func (t *routes) refuse(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed == nil {
		t.closed = e
	}
}

// close ends all connections gracefully and refuses new ones.
func (t *routes) close(e *transport.Ending) {
	t.refuse(e)
	for _, r := range t.connections() {
		r.End(e)
	}
}

// fillPool schedules the missing routes of r's pool, if this server dialed r.
func (t *routes) fillPool(r *route) {
	size := poolSize(r.mesh.options().Cluster.PoolSize, r.peer().RoutePoolSize)
	if size == 0 || r.attempt == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[r.peer().ID]
	if l == nil {
		return
	}
	if l.pool == nil {
		l.pool = &pool{attempt: *r.attempt, size: size, dialing: make(map[int]bool)}
		l.pool.attempt.id = r.peer().ID
	}
	l.pool.failures = 0
	l.pool.next = time.Time{}
}

// takeDue returns the pool attempts that are due, and the time of the next. The routes of a pool are dialed
// one at a time.
func (t *routes) takeDue(now time.Time) (list []attempt, next time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.links {
		p := l.pool
		if p == nil || len(p.dialing) > 0 {
			continue
		}
		for index := range p.size {
			if l.routes[strconv.Itoa(index)] != nil {
				continue
			}
			if p.next.After(now) {
				next = earlier(next, p.next)
				break
			}
			p.dialing[index] = true
			a := p.attempt
			a.pooled, a.poolIndex = true, index
			list = append(list, a)
			break
		}
	}
	return list, next
}

// poolDialed records the result of a pool attempt.
func (t *routes) poolDialed(id string, index int, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.links[id]
	if l == nil || l.pool == nil {
		return
	}
	p := l.pool
	delete(p.dialing, index)
	if ok {
		p.failures = 0
		return
	}
	p.failures = min(p.failures+1, 6)
	wait := minBackoff << p.failures
	p.next = time.Now().Add(wait + rand.N(wait/5))
}

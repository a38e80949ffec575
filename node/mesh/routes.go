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
	"shoal/wire"
)

// routes are the connections of a node to its peers.
type routes struct {
	mu     sync.Mutex // guards the rest
	all    map[*route]struct{}
	links  map[string]*link  // with registered connections, by ID of the peer
	closed *transport.Ending // why there are no more
}

func (t *routes) init() {
	t.all, t.links = make(map[*route]struct{}), make(map[string]*link)
}

// add takes in a new connection, for which a goroutine is going to be started. It reports whether
// there may be one.
func (t *routes) add(r *route) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed != nil {
		return false
	}
	t.all[r] = struct{}{}
	// Under the lock, so that a node that has refused a connection waits for all that came before.
	r.mesh.engine.Goroutines.Add(1)
	return true
}

// register gives r its slot, or returns the connection that has it. It reports whether r is the first
// connection to its peer.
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

// unregister makes room for another connection in the slot of r. It reports whether r was the last
// connection to its peer.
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

// remove forgets a connection that has ended.
func (t *routes) remove(r *route) {
	t.mu.Lock()
	delete(t.all, r)
	stops := t.closed != nil
	t.mu.Unlock()
	n := r.mesh
	if t.unregister(r) {
		n.targets.disconnected(r.peer().ID, time.Now(), r.attempt != nil, r.leaving.Load())
		n.peerLog.disconnected(r.peer().ID, time.Now())
		if !stops && !r.leaving.Load() {
			n.members.lost(r.peer().ID)
		}
		n.host.PeersChanged()
	}
	if r.attempt != nil && !r.registered.Load() {
		if r.attempt.pooled {
			t.poolDialed(r.attempt.id, r.attempt.poolIndex, false)
		} else {
			n.attemptEnded(r)
		}
	}
	n.wakeDialer() // a pool may have lost a connection
	n.readiness.check()
}

// inSlot returns the registered connection to a peer in that slot, or nil.
func (t *routes) inSlot(id, slot string) *route {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[id]; l != nil {
		return l.routes[slot]
	}
	return nil
}

// forget drops a connection that goes on as something else.
func (t *routes) forget(r *route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.all, r)
}

// to returns all registered connections to a peer.
func (t *routes) to(id string) []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[id]; l != nil {
		return slices.Collect(maps.Values(l.routes))
	}
	return nil
}

// knows reports whether there is a registered connection to a peer.
func (t *routes) knows(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.links[id] != nil
}

// list returns one registered connection for each peer, the oldest first.
func (t *routes) list() []*route {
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

// everyone returns all connections, also those without a registered peer.
func (t *routes) everyone() []*route {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := make([]*route, 0, len(t.all))
	for r := range t.all {
		list = append(list, r)
	}
	return list
}

// renamed tells shoal nodes the new name of the cluster, which the node has learned on the
// connection from. Others know the route under the old name; it has to be made anew.
func (t *routes) renamed(from *route) {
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

// Announce sends a new INFO to all shoal peers. nats-server would ignore it.
func (n *Mesh) Announce() {
	for _, r := range n.routes.list() {
		if isShoal(r.peer()) {
			r.SendLine(r.mesh.routeInfo(r).Append(nil))
		}
	}
}

// broadcast sends a line to all peers.
func (t *routes) broadcast(line []byte) {
	for _, r := range t.list() {
		r.SendLine(line)
	}
}

// refuse lets nobody become a peer any more.
func (t *routes) refuse(e *transport.Ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed == nil {
		t.closed = e
	}
}

// close ends all connections in good order and refuses new ones.
func (t *routes) close(e *transport.Ending) {
	t.refuse(e)
	for _, r := range t.everyone() {
		r.End(e)
	}
}

// isShoal reports whether the server that sent an INFO is a shoal node.
func isShoal(info *wire.ServerInfo) bool { return info.Shoal != nil && info.Shoal.Proto > 0 }

// fillPool has the connections of a pool dialled, of which r is the first that this node has made.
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

// due returns the connections of pools that are to be dialled now, and when to ask again. A pool is
// filled one by one: the next is dialled when the last is registered.
func (t *routes) due(now time.Time) (list []attempt, next time.Time) {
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

// poolDialed notes the outcome of dialling a connection of a pool.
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

// dropPool stops dialing the missing routes of a peer's pool.
func (t *routes) dropPool(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.links[id]; l != nil {
		l.pool = nil
	}
}

func (t *routes) isClosed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed != nil
}

package mesh

import (
	"context"
	"sync"
	"time"

	"shoal/membership"
)

// peerLog logs what becomes of the other servers, by name: which one does not answer, has failed, has left or is back.
// It compares what was logged with what is, so that each event is one line, and none can be missed.
type peerLog struct {
	mesh    *Mesh
	changed chan struct{} // capacity 1: there may be something new
	looked  time.Time     // when look was called last; belongs to run

	mu    sync.Mutex            // guards known
	known map[string]*knownPeer // servers that there is or was a route to, by ID
}

// knownPeer is a server as the log has it.
type knownPeer struct {
	name, addr string
	foreign    bool // it is no shoal node, so it may stop without saying so
	told       peerState
	lost       time.Time // since when it has no route, or does not answer; zero if it does
	leaves     bool      // it has said that it goes; it does not come back under this ID
}

// peerState is how a server is, the worst last.
type peerState int

const (
	peerAnswers peerState = iota
	peerSilent
	peerFailed
	peerLeft
)

const (
	// peerTick is how often the peers are looked at although nothing is said to have changed.
	peerTick = time.Second
	// peerPause is how long run waits for more when something has changed: what happens to many servers at once is
	// one line.
	peerPause = 200 * time.Millisecond
	// silentAfter is how long a server that is doubted may be silent before that is logged.
	silentAfter = time.Second
	// goneAfter is how long there is no route to a server that does not gossip before it counts as failed.
	goneAfter = 5 * time.Second
	// failedAfter is how long a server may be gone before it is logged that it has failed: what starts a service again
	// needs a second, and that is one line.
	failedAfter = 2 * time.Second
	// peerMemory is how long a server is remembered that has failed or left.
	peerMemory = 24 * time.Hour
	// stoodStill is how late a look has to be for the node to have been stopped meanwhile, rather than busy.
	stoodStill = 5 * time.Second
)

func (l *peerLog) init(n *Mesh) {
	l.mesh, l.changed, l.known = n, make(chan struct{}, 1), make(map[string]*knownPeer)
}

// run logs until ctx ends.
func (l *peerLog) run(ctx context.Context) {
	tick := time.NewTicker(peerTick)
	defer tick.Stop()
	for {
		now := time.Now()
		l.look(now)
		l.mesh.members.alone.update(l.mesh, now)
		l.mesh.members.alone.checkSeeds(l.mesh, now)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.changed:
			select {
			case <-ctx.Done():
				return
			case <-time.After(peerPause):
			}
		}
	}
}

// wake has run look again. It never blocks.
func (l *peerLog) wake() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// disconnected notes that the last connection to a peer has ended. Those that are lost together have one time, so that
// they also share a line.
func (l *peerLog) disconnected(id string, now time.Time) {
	l.mu.Lock()
	if p := l.known[id]; p != nil && p.lost.IsZero() {
		p.lost = now
		for _, other := range l.known {
			if now.Sub(other.lost) < peerPause {
				p.lost = earlier(p.lost, other.lost)
			}
		}
	}
	l.mu.Unlock()
	l.wake()
}

// leaves notes that a peer has said that it goes.
func (l *peerLog) leaves(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil {
		p.leaves = true
	}
}

// nameOf returns the name of a server that there is or was a route to, empty if there was none.
func (l *peerLog) nameOf(id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil {
		return p.name
	}
	return ""
}

// allLeft reports whether all servers that there was a route to have said goodbye, and there was one.
func (l *peerLog) allLeft() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.known {
		if p.told != peerLeft {
			return false
		}
	}
	return len(l.known) > 0
}

// silentSince returns since when a server does not answer that there is a route to, as the log has it, zero if it does.
func (l *peerLog) silentSince(id string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil && p.told != peerAnswers {
		return p.lost
	}
	return time.Time{}
}

// look compares the servers with what was logged of them, and logs what is new.
func (l *peerLog) look(now time.Time) {
	n := l.mesh
	if late := now.Sub(l.looked); !l.looked.IsZero() && late > stoodStill {
		n.log.Warn("This server stood still for " + roughly(late) + ", others may have taken it for failed")
	}
	l.looked = now
	members := make(map[string]*membership.Member)
	for _, m := range n.members.list() {
		members[m.ID] = &m
	}
	routes := make(map[string]*route)
	for _, r := range n.routes.list() {
		routes[r.peer().ID] = r
	}
	news := l.compare(routes, members, now)
	news.log(n.log)
	for id, r := range routes {
		if members[id] == nil {
			r.pingQuiet(now)
		}
	}
}

// compare returns what is new, and notes that it was told.
func (l *peerLog) compare(routes map[string]*route, members map[string]*membership.Member, now time.Time) *peerNews {
	l.mu.Lock()
	defer l.mu.Unlock()
	news := new(peerNews)
	for id, r := range routes {
		if l.known[id] == nil {
			p := &knownPeer{name: r.State().Peer.Label, addr: r.hostport(), foreign: !isShoal(r.peer())}
			if old := l.replace(p, tellsName(r.peer())); old == nil {
				news.connected(p)
			} else {
				news.startedAgain(old, now.Sub(old.lost))
			}
			l.known[id] = p
		}
	}
	for id, p := range l.known {
		since := p.lost
		var state peerState
		state, p.lost = p.judge(routes[id], members[id], now)
		if state != peerAnswers {
			since = p.lost
		}
		if state != p.told {
			news.changed(p, state, now.Sub(since))
			p.told = state
		}
		if !p.lost.IsZero() && now.Sub(p.lost) > peerMemory {
			delete(l.known, id)
		}
	}
	return news
}

// replace forgets the server that p was before it was started again, to which there is no route any more. It returns what
// was known of it, or nil if there is no such server. It has the same name, and the same address if nobody has given it that
// name, as others may have it too. The caller holds the lock.
func (l *peerLog) replace(p *knownPeer, nameless bool) (last *knownPeer) {
	for id, old := range l.known {
		if old.name == p.name && (!nameless || old.addr == p.addr) && !old.lost.IsZero() {
			delete(l.known, id)
			if last == nil || old.lost.After(last.lost) {
				last = old
			}
		}
	}
	return last
}

// judge returns how a server is, and since when it has not answered, given a route to it and what gossip says of it:
// nil is none.
func (p *knownPeer) judge(r *route, m *membership.Member, now time.Time) (state peerState, lost time.Time) {
	if r != nil {
		lost = r.silentSince(p.lost, m)
		switch {
		case lost.IsZero():
			return peerAnswers, lost
		case now.Sub(lost) > silentAfter:
			return max(p.told, peerSilent), lost
		}
		return p.told, lost
	}
	lost = p.lost
	if lost.IsZero() {
		lost = now // disconnected is about to say so
	}
	switch {
	case p.told == peerLeft, p.leaves, m != nil && m.Liveness == membership.Left:
		return peerLeft, lost
	case m == nil && now.Sub(lost) > goneAfter, m != nil && m.Liveness == membership.Failed && now.Sub(lost) >= failedAfter:
		return peerFailed, lost
	case m != nil && m.Liveness == membership.Suspect && now.Sub(m.Since) > silentAfter:
		return max(p.told, peerSilent), lost
	}
	return p.told, lost // one that lives without a route is told of by missing
}

// silentSince returns since when nothing has come over a route although something should have: a PING was not answered,
// or gossip suspects the peer. It is zero if all is well; before is what it was at the last look.
func (r *route) silentSince(before time.Time, m *membership.Member) time.Time {
	var doubted time.Time
	if s := r.State(); s.AwaitsPong {
		doubted = s.LastPing
	}
	if m != nil && m.Liveness != membership.Alive {
		doubted = earlier(doubted, m.Since)
	}
	heard := time.Unix(0, r.State().LastInput) // parts of a large message count as well
	switch {
	case doubted.IsZero() || !heard.Before(doubted):
		return time.Time{}
	case before.After(heard):
		return earlier(before, doubted)
	}
	return doubted
}

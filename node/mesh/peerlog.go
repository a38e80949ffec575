package mesh

import (
	"context"
	"sync"
	"time"

	"shoal/membership"
)

// peerLog logs when a peer connects, falls silent, fails, leaves or returns. It compares the current state
// with the logged one, so each change is logged exactly once.
type peerLog struct {
	mesh      *Mesh
	changed   chan struct{} // wakes run; capacity 1
	lastCheck time.Time     // the time of the last check; belongs to run

	mu    sync.Mutex            // guards known
	known map[string]*knownPeer // current and former peers, by ID
}

// knownPeer is the logged state of a peer.
type knownPeer struct {
	name, addr string
	foreign    bool // it is not a shoal node, so it may stop without a goodbye
	logged     peerState
	lost       time.Time // since when it is disconnected or silent, or zero
	leaving    bool      // it has said goodbye, and its ID will not return
}

// peerState is the health of a peer. Higher values are worse.
type peerState int

const (
	peerHealthy peerState = iota
	peerSilent
	peerFailed
	peerLeft
)

const (
	// peerInterval is how often the peers are checked if no change is signaled.
	peerInterval = time.Second
	// peerBatchDelay is how long run waits after a change, so that simultaneous events share a line.
	peerBatchDelay = 200 * time.Millisecond
	// silentAfter is how long a suspected peer may be silent before that is logged.
	silentAfter = time.Second
	// goneAfter is how long a peer without gossip is disconnected before it counts as failed.
	goneAfter = 5 * time.Second
	// failedAfter delays the line about a failed member. A service manager restarts it within a second, which
	// then takes only one line.
	failedAfter = 2 * time.Second
	// peerExpiry is how long a failed or departed peer is remembered.
	peerExpiry = 24 * time.Hour
	// suspendedAfter is the gap between two checks from which the process counts as suspended rather than
	// busy.
	suspendedAfter = 5 * time.Second
)

func (l *peerLog) init(m *Mesh) {
	l.mesh, l.changed, l.known = m, make(chan struct{}, 1), make(map[string]*knownPeer)
}

// run logs until ctx ends.
func (l *peerLog) run(ctx context.Context) {
	tick := time.NewTicker(peerInterval)
	defer tick.Stop()
	for {
		now := time.Now()
		l.check(now)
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
			case <-time.After(peerBatchDelay):
			}
		}
	}
}

// wake triggers a check. It never blocks.
func (l *peerLog) wake() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// markDisconnected records that the last route to a peer has ended. Peers that are lost together get the same
// time, so that they share a line.
func (l *peerLog) markDisconnected(id string, now time.Time) {
	l.mu.Lock()
	if p := l.known[id]; p != nil && p.lost.IsZero() {
		p.lost = now
		for _, other := range l.known {
			if now.Sub(other.lost) < peerBatchDelay {
				p.lost = earlier(p.lost, other.lost)
			}
		}
	}
	l.mu.Unlock()
	l.wake()
}

// markLeaving records a peer's goodbye.
func (l *peerLog) markLeaving(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil {
		p.leaving = true
	}
}

// nameOf returns the name of a current or former peer, or "".
func (l *peerLog) nameOf(id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil {
		return p.name
	}
	return ""
}

// allLeft reports whether there were peers and all have said goodbye.
func (l *peerLog) allLeft() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.known {
		if p.logged != peerLeft {
			return false
		}
	}
	return len(l.known) > 0
}

// silentSince returns since when a peer is silent according to the log, or zero.
func (l *peerLog) silentSince(id string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.known[id]; p != nil && p.logged != peerHealthy {
		return p.lost
	}
	return time.Time{}
}

// check logs the changes since the last call, and pings idle peers that do not gossip.
func (l *peerLog) check(now time.Time) {
	m := l.mesh
	if late := now.Sub(l.lastCheck); !l.lastCheck.IsZero() && late > suspendedAfter {
		m.log.Warn("This server stood still for " + formatDuration(late) + ", peers may have marked it as failed")
	}
	l.lastCheck = now
	members := make(map[string]*membership.Member)
	for _, member := range m.members.list() {
		members[member.ID] = &member
	}
	routes := make(map[string]*route)
	for _, r := range m.routes.perPeer() {
		routes[r.peer().ID] = r
	}
	events := l.compare(routes, members, now)
	events.log(m.log)
	for id, r := range routes {
		if members[id] == nil {
			r.pingIfIdle(now)
		}
	}
}

// compare returns the changes and marks them as logged.
func (l *peerLog) compare(routes map[string]*route, members map[string]*membership.Member, now time.Time) *peerEvents {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := new(peerEvents)
	for id, r := range routes {
		if l.known[id] == nil {
			p := &knownPeer{name: r.State().Peer.Label, addr: r.hostport(), foreign: !isShoal(r.peer())}
			if old := l.replace(p, hasGeneratedName(r.peer())); old == nil {
				events.connected(p)
			} else {
				events.restarted(old, now.Sub(old.lost))
			}
			l.known[id] = p
		}
	}
	for id, p := range l.known {
		since := p.lost
		var state peerState
		state, p.lost = p.assess(routes[id], members[id], now)
		if state != peerHealthy {
			since = p.lost
		}
		if state != p.logged {
			events.changed(p, state, now.Sub(since))
			p.logged = state
		}
		if !p.lost.IsZero() && now.Sub(p.lost) > peerExpiry {
			delete(l.known, id)
		}
	}
	return events
}

// replace deletes and returns the disconnected predecessor of a restarted server, or nil. The predecessor has
// the same name. A generated name may not be unique, so then the address must match too. The caller holds the
// lock.
func (l *peerLog) replace(p *knownPeer, generatedName bool) (last *knownPeer) {
	for id, old := range l.known {
		if old.name == p.name && (!generatedName || old.addr == p.addr) && !old.lost.IsZero() {
			delete(l.known, id)
			if last == nil || old.lost.After(last.lost) {
				last = old
			}
		}
	}
	return last
}

// assess returns the state of a peer, and since when it is silent. The route and the member may be nil.
func (p *knownPeer) assess(r *route, member *membership.Member, now time.Time) (state peerState, lost time.Time) {
	if r != nil {
		lost = r.silentSince(p.lost, member)
		switch {
		case lost.IsZero():
			return peerHealthy, lost
		case now.Sub(lost) > silentAfter:
			return max(p.logged, peerSilent), lost
		}
		return p.logged, lost
	}
	lost = p.lost
	if lost.IsZero() {
		lost = now // markDisconnected is about to be called
	}
	switch {
	case p.logged == peerLeft, p.leaving, member != nil && member.Liveness == membership.Left:
		return peerLeft, lost
	case member == nil && now.Sub(lost) > goneAfter, member != nil && member.Liveness == membership.Failed && now.Sub(lost) >= failedAfter:
		return peerFailed, lost
	case member != nil && member.Liveness == membership.Suspect && now.Sub(member.Since) > silentAfter:
		return max(p.logged, peerSilent), lost
	}
	return p.logged, lost // missing.go reports a live member without a route
}

// silentSince returns since when the peer has sent nothing although a ping is unanswered or gossip suspects
// it. It returns zero for a healthy route. before is the previous result.
func (r *route) silentSince(before time.Time, member *membership.Member) time.Time {
	var suspected time.Time
	if s := r.State(); s.AwaitsPong {
		suspected = s.LastPing
	}
	if member != nil && member.Liveness != membership.Alive {
		suspected = earlier(suspected, member.Since)
	}
	lastInput := time.Unix(0, r.State().LastInput) // parts of a large message count as well
	switch {
	case suspected.IsZero() || !lastInput.Before(suspected):
		return time.Time{}
	case before.After(lastInput):
		return earlier(before, suspected)
	}
	return suspected
}

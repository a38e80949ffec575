package mesh

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"time"
)

// targets holds the addresses that the mesh wants a route to, and decides when each is dialed. It uses
// neither sockets nor the clock.
type targets struct {
	wake func() // called without the lock when the result of takeDue may have changed

	mu      sync.Mutex // guards the rest
	retries int        // the limit for discovered peers; 0 is none
	byAddr  map[string]*target
	routed  map[string]bool      // IDs with a registered route
	stopped map[string]time.Time // when servers said goodbye, by ID
}

func (t *targets) init(retries int, wake func()) {
	t.retries, t.wake = retries, wake
	t.byAddr, t.routed, t.stopped = make(map[string]*target), make(map[string]bool), make(map[string]time.Time)
}

// addConfigured adds an address that is dialed forever.
func (t *targets) addConfigured(u *url.URL) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.configured(u).resolved = false
}

// addResolved adds an address that a seed resolves to. It expires unless it is also configured. addResolved
// reports whether the address is new.
func (t *targets) addResolved(u *url.URL, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.byAddr[routeAddress(u)]
	if before != nil && before.configured && !before.resolved {
		return false
	}
	p := t.configured(u)
	p.resolved, p.lost = true, now
	return before == nil
}

// configured returns the target for u, which it creates or marks as configured. The caller holds mu.
func (t *targets) configured(u *url.URL) *target {
	addr := routeAddress(u)
	p := t.byAddr[addr]
	if p == nil {
		p = &target{addr: addr, state: targetWaiting}
		t.byAddr[addr] = p
	}
	p.url, p.configured = u, true
	return p
}

// unconfigure turns a configured address into a discovered one, or deletes it if no server is known there.
func (t *targets) unconfigure(addr string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.byAddr[addr]
	switch {
	case p == nil:
	case p.id == "" && p.state != targetDialing:
		delete(t.byAddr, addr)
	default:
		p.url, p.configured = nil, false
	}
}

// setRetries sets the retry limit for discovered peers; 0 is none.
func (t *targets) setRetries(retries int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.retries = retries
}

// addHeard adds an address that a peer announced, unless the server has stopped. See [target] for mode and
// foreign.
func (t *targets) addHeard(now time.Time, id, addr string, mode int, foreign bool) {
	t.addDiscovered(now, id, addr, mode, foreign, true)
}

// addDiscovered adds an address from a peer if vouched is true, and otherwise from gossip.
func (t *targets) addDiscovered(now time.Time, id, addr string, mode int, foreign, vouched bool) {
	t.mu.Lock()
	if t.hasStoppedLocked(id) {
		t.mu.Unlock()
		return
	}
	p := t.byAddr[addr]
	if p == nil {
		p = &target{addr: addr, id: id, state: targetWaiting, lost: now}
		t.byAddr[addr] = p
	}
	if p.id != id {
		// A new server has this address, so the backoff starts over.
		p.id, p.failures, p.next, p.lost = id, 0, now, now
		p.vouched = false
	}
	p.vouched = p.vouched || vouched
	if mode != gossipKeep {
		p.mode = mode
	}
	p.foreign = foreign
	if t.routed[id] {
		p.markConnected()
	} else if p.state == targetConnected {
		p.state = targetWaiting
	}
	t.mu.Unlock()
	t.wake()
}

// addMember adds the address of a member that is alive since the given time. If the member has just returned,
// it resets the backoff. It also restarts a running retry, because TCP may not retransmit for seconds.
func (t *targets) addMember(now time.Time, id, addr string, since time.Time) {
	t.mu.Lock()
	p := t.byAddr[addr]
	known := p != nil && p.id == id
	if known && p.cancel != nil && p.failures > 0 && !p.aliveSince.Equal(since) {
		p.aliveSince, p.retryNow = since, true
		p.cancel()
	}
	if t.hasStoppedLocked(id) || known && (p.state != targetWaiting || p.aliveSince.Equal(since)) {
		t.mu.Unlock()
		return
	}
	if known {
		p.aliveSince, p.failures, p.next = since, 0, now
	}
	t.mu.Unlock()
	if known {
		t.wake()
		return
	}
	t.addDiscovered(now, id, addr, gossipDefault, false, false)
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.byAddr[addr]; p != nil {
		p.aliveSince = since
	}
}

// removeDiscovered deletes the addresses of a server that has left, except configured ones.
func (t *targets) removeDiscovered(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for addr, p := range t.byAddr {
		if p.id == id && !p.configured && p.state != targetDialing {
			delete(t.byAddr, addr)
		}
	}
}

// markStopped records a server's goodbye. Its ID never returns, so late announcements and pending handshakes
// are ignored.
func (t *targets) markStopped(now time.Time, id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.stopped, func(_ string, since time.Time) bool { return now.Sub(since) > discoveredExpiry })
	t.stopped[id] = now
}

// hasStopped reports whether a server has said goodbye.
func (t *targets) hasStopped(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.hasStoppedLocked(id)
}

// hasStoppedLocked is hasStopped for a caller that holds the lock.
func (t *targets) hasStoppedLocked(id string) bool {
	_, ok := t.stopped[id]
	return ok
}

// isPending reports whether a configured peer with that ID is being dialed or will be.
func (t *targets) isPending(id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.byAddr {
		if p.id == id && p.configured && (p.state == targetWaiting || p.state == targetDialing) {
			return true
		}
	}
	return false
}

// setCancel stores the function that cancels the running dial, or nil when the dial is over.
func (t *targets) setCancel(p *target, stop func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.cancel = stop
}

// takeDue returns the attempts that are due, and marks their targets as dialing. next is the time of the next
// attempt, or zero if none is scheduled.
func (t *targets) takeDue(now time.Time) (list []attempt, next time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	dialing := make(map[string]bool) // one address of a server is enough
	for _, p := range t.byAddr {
		if p.state == targetDialing && p.id != "" {
			dialing[p.id] = true
		}
	}
	for addr, p := range t.byAddr {
		if p.state != targetWaiting {
			continue
		}
		if t.isExpired(p, now) {
			delete(t.byAddr, addr)
			continue
		}
		if p.next.After(now) {
			next = earlier(next, p.next)
			continue
		}
		if dialing[p.id] {
			continue
		}
		if p.id != "" {
			dialing[p.id] = true
		}
		p.state = targetDialing
		p.attempts++
		a := attempt{target: *p, entry: p}
		if p.configured {
			// A configured peer should announce this server to the others.
			a.mode = gossipDefault
		}
		list = append(list, a)
	}
	return list, next
}

// earlier returns the earlier of two times. It ignores a zero time.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// isExpired reports whether a discovered or resolved address should be dropped.
func (t *targets) isExpired(p *target, now time.Time) bool {
	if p.configured {
		return p.resolved && now.Sub(p.lost) > discoveredExpiry
	}
	return t.retries > 0 && p.failures > t.retries || now.Sub(p.lost) > discoveredExpiry
}

// markFailed records a failed attempt and schedules the next. It returns the last known server ID and the
// number of failures. notChosen is true if the peer may have chosen another connection.
func (t *targets) markFailed(p *target, notChosen bool, now time.Time) (id string, attempts int) {
	t.mu.Lock()
	if p.state == targetDialing {
		p.notChosen = notChosen
		p.failures++
		p.state = targetWaiting
		p.next = now.Add(p.backoff())
		if p.retryNow {
			p.retryNow, p.failures, p.next = false, 0, now
		}
	}
	id, attempts = p.id, p.failures
	t.mu.Unlock()
	t.wake()
	return id, attempts
}

// markSelf records that the server has dialed itself. Unless final is true, the name also stands for other
// servers and is dialed again.
func (t *targets) markSelf(p *target, final bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.state = targetSelf
	if !final {
		p.state, p.next = targetWaiting, now.Add(maxConfiguredBackoff)
	}
}

// identify records which server answers at p. It reports whether that server already has a route, which ends
// the attempt.
func (t *targets) identify(p *target, id string) (routed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p.id = id
	if t.routed[id] {
		p.markConnected()
		return true
	}
	return false
}

// markConnected records that a route to the server is registered.
func (t *targets) markConnected(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.routed[id] = true
	for _, p := range t.byAddr {
		if p.id == id {
			p.markConnected()
		}
	}
}

// markDisconnected schedules a new attempt after a route is lost. It drops the discovered addresses of a
// server that has left.
func (t *targets) markDisconnected(id string, now time.Time, solicited, left bool) {
	t.mu.Lock()
	delete(t.routed, id)
	left = left || t.hasStoppedLocked(id)
	for addr, p := range t.byAddr {
		switch {
		case p.id != id:
		case left && !p.configured:
			delete(t.byAddr, addr)
		case p.state == targetConnected:
			p.state, p.failures, p.lost = targetWaiting, 0, now
			wait := minBackoff
			if !solicited && !p.configured {
				wait = maxRedialDelay
			}
			p.next = now.Add(rand.N(wait))
		}
	}
	t.mu.Unlock()
	t.wake()
}

// allTried reports whether every target has a route or a failed attempt. The first two attempts that the peer
// did not choose do not count, because the other connection may be about to register.
func (t *targets) allTried() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.byAddr {
		tried := p.failures > 0
		if p.notChosen {
			tried = p.failures > 2
		}
		if !tried && (p.state == targetWaiting || p.state == targetDialing) {
			return false
		}
	}
	return true
}

// allFailing reports whether other servers are configured and the last attempt for each has failed.
func (t *targets) allFailing() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	some := false
	for _, p := range t.byAddr {
		switch {
		case !p.configured || p.state == targetSelf:
		case p.failures == 0:
			return false
		default:
			some = true
		}
	}
	return some
}

// all returns a copy of every target, sorted by address.
func (t *targets) all() []target {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]target, 0, len(t.byAddr))
	for _, p := range t.byAddr {
		all = append(all, *p)
	}
	slices.SortFunc(all, func(a, b target) int { return cmp.Compare(a.addr, b.addr) })
	return all
}

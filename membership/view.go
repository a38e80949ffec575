package membership

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// view is this node's table of members. Readers load the latest snapshot without locking. Writers update the
// map and publish a new snapshot.
type view struct {
	changed chan struct{}            // signals a new snapshot; capacity 1
	list    atomic.Pointer[[]Member] // all members that serf knows
	latest  atomic.Pointer[[]Member] // list without the superseded members

	mu   sync.Mutex // guards the fields below; serf is never called while it is held
	byID map[string]*Member
	revs map[string]uint64 // number of the last event of each member
	rev  uint64            // number of the last event
}

func newView() *view {
	v := &view{changed: make(chan struct{}, 1), byID: make(map[string]*Member), revs: make(map[string]uint64)}
	v.list.Store(&[]Member{})
	v.latest.Store(&[]Member{})
	return v
}

// members returns the latest snapshot, sorted by ID. It must not be modified.
func (v *view) members() []Member { return *v.list.Load() }

// member returns the member with that ID.
func (v *view) member(id string) (Member, bool) {
	list := v.members()
	i, ok := slices.BinarySearchFunc(list, id, func(m Member, id string) int { return cmp.Compare(m.ID, id) })
	if !ok {
		return Member{}, false
	}
	return list[i], true
}

// eventKind is the type of a member event.
type eventKind uint8

const (
	joined  eventKind = iota // the member joined or rejoined
	updated                  // its tags changed
	left                     // it announced its leave
	failed                   // it stopped responding
	reaped                   // it was removed from the list
)

// event is a change to the member m.
type event struct {
	kind eventKind
	m    Member
}

// apply records events and publishes a snapshot if anything changed.
func (v *view) apply(now time.Time, events ...event) {
	v.mu.Lock()
	changed := false
	for _, e := range events {
		changed = v.record(now, e) || changed
	}
	if changed {
		v.publish()
	}
	v.mu.Unlock()
	if changed {
		v.signal()
	}
}

// record applies one event and reports whether it changed anything. The caller holds mu.
func (v *view) record(now time.Time, e event) bool {
	old := v.byID[e.m.ID]
	v.rev++
	v.revs[e.m.ID] = v.rev
	if e.kind == reaped {
		delete(v.byID, e.m.ID)
		delete(v.revs, e.m.ID)
		return old != nil
	}
	m := e.m
	m.Since = now
	if old != nil {
		m.Liveness, m.Since, m.Incarnation, m.RTT = old.Liveness, old.Since, old.Incarnation, old.RTT
		m.minSuspect, m.leaving, m.locallyDead, m.lastResponse = old.minSuspect, old.leaving, old.locallyDead, old.lastResponse
	}
	if e.kind != updated {
		m.locallyDead = false
	}
	to := m.Liveness
	switch e.kind {
	case joined:
		// A known member rejoins only after failing or leaving, so any suspicion is outdated.
		to, m.leaving = Alive, false
		v.failPredecessors(now, &m)
	case left:
		to = Left
	case failed:
		to = Failed
		if m.leaving {
			to = Left
		}
	}
	if to != m.Liveness {
		m.Liveness, m.Since = to, now
	}
	changed := old == nil || !old.equivalent(&m)
	v.byID[m.ID] = &m
	return changed
}

// failPredecessors marks older members at the address of m as dead. The caller holds mu.
func (v *view) failPredecessors(now time.Time, m *Member) {
	for _, old := range v.byID {
		if old.ID != m.ID && old.Gossip == m.Gossip && m.Boot.After(old.Boot) {
			old.markDead(now)
		}
	}
}

// markDead records a locally detected failure and reports whether the liveness changed.
func (m *Member) markDead(now time.Time) bool {
	if m.Self || !m.IsLive() {
		return false
	}
	m.Liveness, m.Since, m.locallyDead = Failed, now, true
	if m.leaving {
		m.Liveness = Left
	}
	return true
}

// markDead records that this node has detected a member's failure.
func (v *view) markDead(now time.Time, id string) {
	v.update(id, func(m *Member) bool { return m.markDead(now) })
}

// lastResponse returns the time of a member's last response to this node.
func (v *view) lastResponse(id string) time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	if m := v.byID[id]; m != nil {
		return m.lastResponse
	}
	return time.Time{}
}

// revisions returns the number of the last event of each member.
func (v *view) revisions() map[string]uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.revs)
}

// repair applies the events of members whose revision still equals the one in since. It returns the number of
// changes.
func (v *view) repair(now time.Time, since map[string]uint64, events []event) (repaired int) {
	v.mu.Lock()
	for _, e := range events {
		if v.revs[e.m.ID] == since[e.m.ID] && v.record(now, e) {
			repaired++
		}
	}
	if repaired > 0 {
		v.publish()
	}
	v.mu.Unlock()
	if repaired > 0 {
		v.signal()
	}
	return repaired
}

// suspected records that memberlist suspects the given incarnation of a member.
func (v *view) suspected(now time.Time, id string, incarnation uint32) {
	v.update(id, func(m *Member) bool {
		if m.Self || incarnation < m.Incarnation || incarnation < m.minSuspect {
			return false
		}
		m.Incarnation = incarnation
		if m.Liveness != Alive || m.leaving {
			return false
		}
		m.Liveness, m.Since = Suspect, now
		return true
	})
}

// aliveSent records an outgoing alive message, which shows that memberlist has accepted the incarnation.
func (v *view) aliveSent(now time.Time, id string, incarnation uint32) {
	v.update(id, func(m *Member) bool {
		if incarnation <= m.Incarnation {
			return false
		}
		m.Incarnation = incarnation
		if m.Liveness != Suspect {
			return false
		}
		m.Liveness, m.Since = Alive, now
		return true
	})
}

// aliveReceived records an incoming alive message. It only ends the suspicion of an earlier incarnation; all
// other decisions are left to memberlist.
func (v *view) aliveReceived(now time.Time, id string, incarnation uint32) {
	v.update(id, func(m *Member) bool {
		if m.Liveness != Suspect || incarnation <= m.Incarnation {
			return false
		}
		m.Incarnation, m.Liveness, m.Since = incarnation, Alive, now
		return true
	})
}

// responded records a member's response to a ping. That ends a suspicion or a locally detected failure. Later
// gossip about the suspected incarnation is ignored.
func (v *view) responded(now time.Time, id string) {
	v.update(id, func(m *Member) bool {
		m.lastResponse = now
		if m.Liveness != Suspect && !m.locallyDead {
			return false
		}
		m.Liveness, m.Since, m.minSuspect, m.locallyDead = Alive, now, m.Incarnation+1, false
		return true
	})
}

// probeFailed records that a member did not respond to this node's probe.
func (v *view) probeFailed(now time.Time, id string) {
	v.update(id, func(m *Member) bool {
		if m.Self || m.Liveness != Alive || m.leaving {
			return false
		}
		m.Liveness, m.Since = Suspect, now
		return true
	})
}

// leaveGossiped records a leave message for the given incarnation. The member will count as left rather than
// failed.
func (v *view) leaveGossiped(now time.Time, id string, incarnation uint32) {
	v.update(id, func(m *Member) bool {
		return incarnation >= m.Incarnation && m.markLeaving(now)
	})
}

// markLeaving is like leaveGossiped for a leave that was announced outside gossip.
func (v *view) markLeaving(now time.Time, id string) {
	v.update(id, func(m *Member) bool { return m.markLeaving(now) })
}

// markLeaving records that m has announced its leave, and reports whether the liveness changed.
func (m *Member) markLeaving(now time.Time) bool {
	if m.Self {
		return false
	}
	m.leaving = true
	switch m.Liveness {
	case Suspect:
		m.Liveness = Alive
	case Failed:
		m.Liveness = Left
	default:
		return false
	}
	m.Since = now
	return true
}

// update calls change on a member and publishes a snapshot if change returns true.
func (v *view) update(id string, change func(*Member) bool) {
	v.mu.Lock()
	m := v.byID[id]
	changed := m != nil && change(m)
	if changed {
		v.publish()
	}
	v.mu.Unlock()
	if changed {
		v.signal()
	}
}

// expire ends suspicions older than maxAge and returns their number. The messages that ended them must have
// been missed.
func (v *view) expire(now time.Time, maxAge time.Duration) (expired int) {
	v.mu.Lock()
	for _, m := range v.byID {
		if m.Liveness == Suspect && now.Sub(m.Since) > maxAge {
			m.Liveness, m.Since = Alive, now
			expired++
		}
	}
	if expired > 0 {
		v.publish()
	}
	v.mu.Unlock()
	if expired > 0 {
		v.signal()
	}
	return expired
}

// updateRTTs updates the round-trip estimates without signaling a change.
func (v *view) updateRTTs(rtt func(id string) time.Duration) {
	times := make(map[string]time.Duration)
	for _, m := range v.members() {
		times[m.ID] = rtt(m.ID)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, d := range times {
		if m := v.byID[id]; m != nil {
			m.RTT = d
		}
	}
	v.publish()
}

// publish stores a new snapshot of the map. The caller holds mu.
func (v *view) publish() {
	list := make([]Member, 0, len(v.byID))
	for _, m := range v.byID {
		list = append(list, *m)
	}
	slices.SortFunc(list, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	v.list.Store(&list)
	latest := make([]Member, 0, len(list))
	for i := range list {
		if !isSuperseded(&list[i], list) {
			latest = append(latest, list[i])
		}
	}
	v.latest.Store(&latest)
}

func (v *view) signal() {
	select {
	case v.changed <- struct{}{}:
	default:
	}
}

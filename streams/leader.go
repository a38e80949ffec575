package streams

import (
	"slices"

	"shoal/streams/api"
	"shoal/streams/group"
)

// maxInflight is the number of uncommitted entries at which a leader starts no further round.
const maxInflight = 4

// lead takes up or hands over the leadership, and starts a round if one is due.
func (m *member) lead() error {
	if m.epoch == 0 {
		// A new leader's log ends with an entry of its own term. Once that is applied, each later one is a draft in flight.
		if m.raft.Leader != m.id || m.raft.Successor != 0 || m.raft.Applied < m.raft.Last || !m.isLoaded() {
			return nil
		}
		m.takeLead()
	}
	s := m.store
	if m.isDue && m.isRoundWorthwhile() && (!s.isSealerBehind() || s.sealer.stuck.Load()) {
		if m.drafts, _ = m.queue.take(m.drafts); len(m.drafts) > 0 {
			m.outbox.isBusy = len(m.drafts[0].waiters) > 1
		}
		if m.isDue = false; m.isMajorityFull() {
			for _, d := range m.drafts {
				d.refuse(ordinary, api.CodeInsufficientResources.Err(), m.deferred)
			}
		}
		if err := m.round(); err != nil {
			return err
		}
	}
	if !m.IsLeader() && len(m.inflight) == 0 && m.queue.queued() == 0 {
		if m.successor != 0 {
			s.group.Transfer(m.successor)
		}
		m.resign()
	}
	return m.work()
}

func (m *member) takeLead() {
	m.lastEpoch++
	m.epoch, m.isDue = m.lastEpoch, true
	m.term.Store(m.raft.Term)
	m.clock.follow(m.machine.state.Now(), m.engine.opts.Now())
	m.store.sealProposed = false
	m.store.sealer.cleanup.Store(nil)
	m.renewHandles()
	m.queue.setEpoch(m.epoch)
	m.forgetVolatile()
	signal(m.store.sealer.wake)
	m.publishStatus()
}

// resign ends the leadership, if there is one. A later leader may still commit the drafts in flight.
func (m *member) resign() {
	if m.epoch == 0 {
		return
	}
	m.epoch, m.successor, m.deferred = 0, 0, m.queue.newDraft()
	m.queue.setEpoch(0)
	for m.queue.queued() > 0 {
		m.drafts, _ = m.queue.take(m.drafts)
	}
	m.abandon()
	m.renewHandles()
	m.publishStatus()
}

// yield refuses further proposals. The successor takes over when the queued ones are committed.
func (m *member) yield(successor MemberID) {
	m.successor = successor
	m.queue.setEpoch(0)
	m.queue.wake()
}

// yieldIfFull hands the lead over if this disk is full and a majority can go on without it.
func (m *member) yieldIfFull() {
	if m.queue.frugal.Load() && m.IsLeader() {
		if fit := m.fitVoters(); len(fit) > len(m.raft.Voters)/2 {
			m.yield(fit[0])
		}
	}
}

// isMajorityFull reports whether a commit needs a follower with a full disk. Publishes must then stop, or a deletion
// would wait behind them for ever.
func (m *member) isMajorityFull() bool {
	full, others := 0, 0
	for _, id := range m.raft.Voters {
		switch {
		case !m.isAlive(id):
		case m.peers[id].health&healthFull != 0:
			full++
		default:
			others++
		}
	}
	return full > 0 && others <= len(m.raft.Voters)/2
}

// fitVoters returns the other voters that are current and have disk space.
func (m *member) fitVoters() []MemberID {
	return slices.DeleteFunc(slices.Clone(m.raft.Voters), func(id MemberID) bool {
		return id == m.id || !m.isCurrent(id) || m.peers[id].health != 0
	})
}

// isAlive reports whether a member has answered lately. It counts ticks, which stop while this node stalls.
func (m *member) isAlive(id MemberID) bool {
	p := m.peers[id]
	return p != nil && (id == m.id || !p.heard.IsZero() && m.ticks-p.heardTick < group.ElectionTicks)
}

// recentCommit returns the commit index of a moment ago. Under load, a healthy follower is always a little behind.
func (m *member) recentCommit() uint64 { return max(1, slices.Min(m.recent[:])) }

func (m *member) isCurrent(id MemberID) bool {
	match, isFollowing := m.store.group.Match(id)
	return m.isAlive(id) && m.peers[id].health&healthRepairing == 0 && isFollowing && match >= m.recentCommit()
}

// isLogNeeded reports whether a leader keeps the entries up to index a little longer, to spare a follower a snapshot.
func (m *member) isLogNeeded(index uint64) bool {
	if m.epoch == 0 || m.raft.NeedsSnapshot || m.store.unsealed >= m.store.sealSize() || m.queue.frugal.Load() {
		return false
	}
	for id, p := range m.peers {
		if match, isFollowing := m.store.group.Match(id); isFollowing && match < index && m.isAlive(id) && p.health == 0 {
			return true
		}
	}
	return false
}

// isRoundWorthwhile reports whether the queue may be proposed before earlier rounds are committed. It must have grown
// to their size, or the batches would split into ever smaller ones.
func (m *member) isRoundWorthwhile() bool {
	size := 0
	for _, d := range m.inflight {
		size += d.size()
	}
	return len(m.inflight) < maxInflight && m.queue.queued() >= min(size, maxDraftSize)
}

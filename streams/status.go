package streams

import (
	"slices"
	"time"
)

// Status is a replica's view of its group. It is at most one tick old.
type Status struct {
	Member, Leader MemberID // Leader is 0 if none is known
	Term, Applied  uint64
	Since          time.Time // when this replica learned of the leader, or lost it
	Members        []Member  // the voters, then the learners; must not be modified
	Generation     uint64    // grows after the handles of the streams were replaced

	Full      bool  // the disk has no room for publishes
	Repairing error // why the state is not loaded; the replica fetches what it lacks from the others
	Failed    error // why the replica has stopped; only a new member can take its place

	epoch uint64
}

// Member describes a member of a group. Only the leader knows the fields after Voter.
type Member struct {
	ID      MemberID
	Voter   bool
	Current bool   // it answers, and has its state and nearly all entries
	Lag     uint64 // committed entries that it lacks
	Heard   time.Time
}

// Status describes the replica. It never waits for the disk.
func (r *Replica) Status() Status {
	if r.member != nil {
		return *r.member.status.Load()
	}
	id := r.engine.ID()
	return Status{Member: id, Leader: id, Members: []Member{{ID: id, Voter: true, Current: true}}, Full: r.queue.frugal.Load()}
}

// publishStatus renews the status, and reports it if more than figures have changed.
func (m *member) publishStatus() {
	old := m.status.Load()
	s := &Status{
		Member: m.id, Leader: m.raft.Leader, Term: m.raft.Term, Applied: m.raft.Applied, Since: old.Since,
		Full: m.queue.frugal.Load(), Repairing: m.repair.reason, Failed: m.failure, epoch: m.epoch,
	}
	for i, id := range slices.Concat(m.raft.Voters, m.raft.Learners) {
		other := Member{ID: id, Voter: i < len(m.raft.Voters)}
		if s.Leader == m.id {
			match, _ := m.store.group.Match(id)
			other.Current, other.Lag, other.Heard = m.isCurrent(id), m.raft.Commit-min(match, m.raft.Commit), m.peers[id].heard
		}
		s.Members = append(s.Members, other)
	}
	if s.Leader != old.Leader {
		s.Since = time.Now()
	}
	if s.Generation = old.Generation; s.epoch != old.epoch || s.Repairing != old.Repairing {
		s.Generation++
	}
	m.status.Store(s)
	isAlike := func(a, b Member) bool { return a.ID == b.ID && a.Voter == b.Voter && a.Current == b.Current }
	if s.Leader != old.Leader || s.epoch != old.epoch || s.Full != old.Full || s.Repairing != old.Repairing ||
		s.Failed != old.Failed || !slices.EqualFunc(s.Members, old.Members, isAlike) {
		m.engine.opts.OnChange(m.Replica, nil)
	}
}

package streams

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/disk"
	"shoal/streams/group"
)

// snapshotTicks is the time after which a leader offers a snapshot again.
const snapshotTicks = 10

// The flags in [group.Envelope.Health].
const (
	healthFull = 1 << iota
	healthRepairing
)

// member runs a replica of a shared group. Its goroutine also waits for the journal. So a leader whose disk hangs
// soon sends no heartbeats, and the others replace it.
type member struct {
	*Replica
	id       MemberID
	founders []MemberID
	inbox    inbox
	healer   *healer
	status   atomic.Pointer[Status]
	snapshot atomic.Pointer[group.Snapshot] // for peers; nil while the state is not loaded
	term     atomic.Uint64                  // of the last leadership

	isApplying atomic.Bool

	// Only the replica's goroutine uses the remaining fields.
	raft      group.Status // as of the last work
	ticks     uint64
	peers     map[MemberID]*peer
	recent    [group.ElectionTicks / 2]uint64 // the commit index at the last ticks
	lastEpoch uint64
	successor MemberID // takes the lead when the queue is empty
	isDue     bool     // the next round has something to do
	envelopes []group.Envelope
	outbox    outbox
	tasks     []*task
	reads     reads
	repair    repair
	failure   error
}

// peer is what a member knows about another one.
type peer struct {
	heard     time.Time
	heardTick uint64
	health    uint8
	delayed   group.Message // an append that the outbox holds back
	offerEnd  uint64        // the tick at which a snapshot counts as lost, or 0
}

func newMember(r *Replica, o ReplicaOptions) *member {
	m := &member{Replica: r, id: o.Member, founders: o.Founders, peers: map[MemberID]*peer{}, reads: newReads()}
	m.inbox.ready, m.healer = make(chan struct{}, 1), newHealer(m)
	m.outbox.timer = time.NewTimer(0)
	m.status.Store(&Status{Member: m.id})
	return m
}

func (m *member) run() {
	ticker := time.NewTicker(m.engine.opts.Tick)
	defer ticker.Stop()
	// The other founders open their replicas at about the same time, so the first requests for votes may be lost.
	retry, backoff := time.NewTimer(0), time.Millisecond
	defer retry.Stop()
	for m.failure == nil && m.lifetime.Err() == nil {
		isTick := false
		select {
		case <-m.inbox.ready:
		case <-m.queue.ready: // also when the replica stops
			m.isDue = true
		case <-m.queue.lazy.C:
			m.isDue = true
		case <-m.timer.C:
			m.isDue, m.alarm = true, time.Time{}
		case <-m.staging.timer.C:
			m.staging.expire()
		case <-m.outbox.timer.C:
			m.releaseAll()
		case <-ticker.C:
			isTick = true
		case <-retry.C:
			if m.raft.Term == 1 && len(m.founders) > 0 && m.founders[0] == m.id && backoff < time.Second {
				m.store.group.Campaign()
				backoff += backoff / 2
				retry.Reset(backoff)
			}
		}
		m.busySince.Store(new(time.Now()))
		if isTick {
			m.failure = m.tick()
		}
		if m.failure == nil {
			m.failure = m.turn()
		}
		m.busySince.Store(nil)
	}
	m.stop()
}

// stop ends the member. A failure of its raft log leaves the other groups running; one of the disk does not.
func (m *member) stop() {
	switch {
	case m.lifetime.Err() != nil:
		m.failure = nil
	case m.store.group.Err() == nil || m.store.journal.Err() != nil:
		m.engine.fail(m.failure)
	default:
		m.log.Error("A replica has stopped because its log does not fit its group; the cluster replaces it", "error", m.failure)
	}
	m.requestStop()
	m.raft.Leader = 0
	m.unload(ErrClosed)
}

// turn does all that is possible without waiting for another node.
func (m *member) turn() error {
	var tasks []*task
	m.envelopes, tasks = m.inbox.take(m.envelopes)
	m.tasks = append(m.tasks, tasks...)
	var accepted int64
	for _, e := range m.envelopes {
		accepted += m.step(e, accepted)
	}
	clear(m.envelopes)
	for _, do := range [...]func() error{m.work, m.maintain, m.lead, m.runTasks} {
		if err := do(); err != nil {
			return err
		}
	}
	if m.epoch != 0 && len(m.inflight) == 0 && !m.isDue {
		m.setAlarm()
	}
	return nil
}

// step passes a message to raft, and returns the bytes that it adds to the next write, which has accepted bytes so far.
func (m *member) step(e group.Envelope, accepted int64) (size int64) {
	message := e.Message
	if p := m.peers[message.GetFrom()]; p != nil {
		p.heard, p.heardTick, p.health = time.Now(), m.ticks, e.Health
	}
	switch message.GetType() {
	case pb.MsgApp:
		if size = entryBytes(message); size > 0 && !m.hasRoom(accepted+size) {
			return 0
		}
	case pb.MsgSnap:
		if s := m.store.group.Status(); message.GetTerm() >= s.Term && message.GetSnapshot().GetMetadata().GetIndex() > s.Commit {
			m.takeOffer(message)
			return 0
		}
	case pb.MsgTimeoutNow:
		if !m.isLoaded() {
			return 0
		}
	}
	m.store.group.Step(message)
	return size
}

// hasRoom reports whether a follower can take size bytes of entries. It keeps its last room for small ones, which
// may free space.
func (m *member) hasRoom(size int64) bool {
	s, need := m.store, size+restartRoom
	if size > disk.PageSize {
		if m.isLoaded() && s.sealing > 0 && s.unsealed >= 3*s.sealSize() {
			return false
		}
		need += s.margin() / 4
	}
	fits, _ := s.reserve(need) // The next tick finds a failed journal.
	return fits
}

// finish does the part of a work that follows its write. A snapshot arrives only while the state is not loaded.
func (m *member) finish(w group.Work) {
	m.send(w.After)
	m.reads.confirm(w.Reads)
	m.isApplying.Store(true)
	defer m.isApplying.Store(false)
	for i := 0; i < len(w.Apply) && m.isLoaded(); i++ {
		if w.Apply[i].Term != m.term.Load() {
			m.resign()
		}
		if err := m.store.apply(w.Apply[i]); err != nil {
			m.breakDown(err)
		}
	}
}

// work does the work of raft, and follows changes of the leader and the members.
func (m *member) work() error {
	if err := m.store.work(0); err != nil {
		return err
	}
	old := m.raft
	m.raft = m.store.group.Status()
	isRegrouped := !slices.Equal(old.Voters, m.raft.Voters) || !slices.Equal(old.Learners, m.raft.Learners)
	if isRegrouped {
		peers := map[MemberID]*peer{}
		for _, id := range slices.Concat(m.raft.Voters, m.raft.Learners) {
			peers[id] = cmp.Or(m.peers[id], new(peer))
		}
		m.peers, m.isDue = peers, true
	}
	if m.raft.Leader != m.id || m.raft.Term != m.term.Load() {
		m.resign()
	}
	if isRegrouped || old.Leader != m.raft.Leader {
		m.reads.repeat()
		m.publishStatus()
	}
	return nil
}

func (m *member) tick() error {
	m.ticks++
	m.recent[m.ticks%uint64(len(m.recent))] = m.raft.Commit
	m.store.group.Tick()
	for id, p := range m.peers {
		if p.offerEnd == m.ticks {
			m.store.group.SnapshotSent(id, false)
		}
	}
	if m.ticks%2 == 0 {
		m.reads.repeat()
	}
	if isIdle := m.recentCommit() == m.raft.Commit; isIdle && !m.queue.frugal.Load() {
		if err := m.store.group.SaveCommit(); err != nil && !isTemporary(err) {
			return err
		}
	}
	defer m.publishStatus()
	if m.epoch != 0 {
		m.yieldIfFull()
	} else if m.isLoaded() {
		m.clock.follow(m.machine.state.Now(), m.engine.opts.Now())
		return m.store.admit() // measures the free space
	}
	return m.store.journal.Err()
}

// maintain installs a written seal, continues a repair, and keeps the journal small.
func (m *member) maintain() error {
	if err := m.continueRepair(); err != nil {
		return err
	}
	if s := m.store; m.isLoaded() {
		if written := s.sealer.written.Load(); written != nil && !m.isLogNeeded(written.Index) {
			if err := s.install(); err != nil {
				return err
			}
			m.publishSnapshot()
		}
	}
	if err := m.store.vacate(); err != nil {
		return err
	}
	return m.work()
}

// publishSnapshot shows the group's snapshot to peers and to the healer.
func (m *member) publishSnapshot() {
	if m.isLoaded() {
		m.snapshot.Store(new(m.store.group.Snapshot()))
		signal(m.healer.wake)
	}
}

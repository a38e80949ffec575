package streams

import (
	"errors"

	"shoal/streams/group"
)

// maxRepairTicks limits the time between two attempts to repair a replica.
const maxRepairTicks = 100

var (
	errBehind   = errors.New("the replica is copying a snapshot")
	errDiverged = errors.New("the replica's files differ from those of the majority")
)

// repair is the progress of a member whose state is not loaded. The state follows from the snapshot's files and the
// log. So whatever is wrong with it, the remedy is the same: fetch the files of a snapshot, and apply the log again.
type repair struct {
	reason  error         // nil while the state is loaded
	offer   group.Message // a snapshot from the leader, for the next attempt
	running *fetchJob
	next    uint64 // the tick of the next attempt
	backoff uint64 // in ticks
}

func (m *member) isLoaded() bool { return m.repair.reason == nil }

// recover loads the state at a start. It leaves all failures to the goroutine.
func (m *member) recover() {
	if err := m.store.load(m.healer.noteDamage); err != nil {
		m.breakDown(err)
	}
	if m.failure = m.work(); m.failure == nil && m.isLoaded() {
		m.failure = m.finishLoad()
	}
}

// finishLoad deletes the files that the snapshot has replaced, and lets the healer fetch the missing ones. Files of later
// seals stay: the log writes them again, or the next snapshot lists them.
func (m *member) finishLoad() error {
	listed := m.store.archive.list()
	err := removeFiles(m.engine.opts.FS, m.group, func(id fileID) bool {
		_, ok := listed.find(id)
		return !ok && id.Seal <= listed.seal()
	})
	m.store.checkFiles() // The archive notes the damage.
	m.archive.Store(m.store.archive)
	m.publishSnapshot()
	m.publishStatus()
	return err
}

// unload drops the state.
func (m *member) unload(reason error) {
	m.resign()
	m.snapshot.Store(nil)
	m.archive.Store(nil)
	m.transits.Store(nil)
	for _, s := range m.streams {
		m.removeHandle(s)
	}
	m.stopMachine()
	m.repair.reason = reason
	m.publishStatus()
}

// breakDown drops a state that is unusable.
func (m *member) breakDown(reason error) {
	m.log.Error("A replica has stopped, and repairs itself from the others; no backup is needed while one of them is intact", "error", reason)
	m.unload(reason)
}

// takeOffer holds back a snapshot from the leader until its files are here.
func (m *member) takeOffer(offer group.Message) {
	if m.isLoaded() {
		m.unload(errBehind)
	}
	if m.repair.running == nil {
		m.repair.offer = offer
	}
}

// continueRepair notices the failures of other goroutines, and starts or finishes an attempt.
func (m *member) continueRepair() error {
	r := &m.repair
	if m.isLoaded() {
		if failure := m.store.sealer.failure.Load(); failure != nil {
			if !isDamage(*failure) {
				return *failure
			}
			m.breakDown(*failure)
		} else if m.healer.diverged.Load() == m.store.archive {
			m.breakDown(errDiverged)
		}
	}
	switch job := r.running; {
	case m.isLoaded():
	case job == nil && (r.offer != nil || m.ticks >= r.next):
		r.running = &fetchJob{
			offer: r.offer, own: m.store.group.Snapshot(), applied: m.raft.Applied,
			damaged: m.store.archive.damagedFiles(), isDiverged: r.reason == errDiverged,
		}
		r.offer = nil
		m.healer.jobs <- r.running
	case job != nil && job.isDone.Load():
		if m.ticks > r.next+maxRepairTicks {
			r.backoff = 0
		}
		r.backoff = min(2*r.backoff+1, maxRepairTicks)
		if r.running, r.next = nil, m.ticks+r.backoff; job.err == nil {
			return m.reload(job)
		}
		if r.backoff > maxRepairTicks/2 && r.backoff < maxRepairTicks { // once in a series of failures
			m.log.Error("A replica cannot get its files from the others, and keeps trying", "error", job.err)
		}
	}
	return nil
}

// reload switches to the snapshot whose files a job has fetched.
func (m *member) reload(job *fetchJob) error {
	s := m.store
	if job.offer != nil {
		s.group.Step(job.offer)
	} else if err := s.group.Compact(job.snapshot.Index, job.snapshot.Data); err != nil {
		return err
	}
	if err := m.work(); err != nil {
		return err
	}
	if s.group.Snapshot().Index != job.snapshot.Index { // Raft has refused an offer that is out of date.
		return nil
	}
	if err := s.load(m.healer.noteDamage); err != nil {
		if m.repair.reason == errBehind {
			m.breakDown(err)
		} else {
			m.unload(err)
		}
		return s.group.Err()
	}
	if m.repair.reason != errBehind {
		m.log.Info("A replica is repaired")
	}
	m.repair.reason = nil
	defer s.sealer.start()
	return m.finishLoad()
}

package streams

import (
	"errors"
	"fmt"
	"time"

	"shoal/streams/disk"
	"shoal/streams/group"
	"shoal/streams/journal"
	"shoal/streams/state"
)

const (
	// cleanupInterval is the least time between a seal and one that only frees space.
	cleanupInterval = 30 * time.Second
	// retryInterval is the time between checks whether a full disk has space again.
	retryInterval = 250 * time.Millisecond
	// recordOverhead is the least size that a record counts toward a seal. It bounds the memory and the replay
	// time for tiny messages.
	recordOverhead = 64
)

// store makes a replica durable: it commits entries through the raft group and decides when to seal. Its
// methods run on the replica's goroutine.
type store struct {
	replica *Replica
	opts    *Options
	journal *journal.Journal
	slot    uint16 // the number of the replica's records in the journal
	group   *group.Group
	archive *archive
	sealer  *sealer
	space   space

	isRecovering bool // the goroutine has not started

	unsealed       int64 // log bytes since the last seal
	checkpointSize int64
	sealing        int  // seals that are applied and not yet the group's snapshot
	sealProposed   bool // a seal is in the log and not yet applied
	lastSeal       time.Time
}

// sealSize grows with the checkpoint, so that checkpoints stay a fraction of all writes.
func (s *store) sealSize() int64 { return max(s.opts.SealSize, min(2*s.checkpointSize, 1<<30)) }

// untilSeal returns the time from the last clock reading until the next seal.
func (s *store) untilSeal() time.Duration {
	if s.sealing > 0 || s.sealProposed || s.space.least > freeing {
		return state.Never
	}
	full := s.space.least > growing
	if s.unsealed >= s.sealSize() || full && s.unsealed >= s.margin()/2 || s.needsSnapshot() {
		return 0
	}
	if s.sealer.cleanup.Load() == nil {
		return state.Never
	}
	pause := cleanupInterval
	if full {
		pause = retryInterval
	}
	return s.lastSeal.Add(pause).Sub(s.replica.clock.at)
}

// needsSnapshot reports whether a new member waits for a snapshot to start from.
func (s *store) needsSnapshot() bool {
	return s.replica.member != nil && s.replica.member.raft.NeedsSnapshot
}

func (s *store) idleTime() time.Duration {
	if s.space.least > growing {
		return retryInterval
	}
	return s.untilSeal()
}

// prepare completes the round's drafts: it refuses what the disk has no room for, and adds a seal if one is due.
func (s *store) prepare() error {
	if err := s.admit(); err != nil {
		return err
	}
	if s.untilSeal() <= 0 {
		var compact []uint64
		if c := s.sealer.cleanup.Swap(nil); c != nil && c.size+s.unsealed+s.checkpointSize < s.space.free {
			compact = c.files
		}
		s.sealProposed = true
		s.replica.addRecord(freeing, func(b []byte) []byte { return state.AppendSeal(b, compact) })
	}
	return nil
}

// commit writes the entries with one sync. In a local group, that commits and applies them.
func (s *store) commit(entries [][]byte, records int) error {
	for _, entry := range entries {
		if err := s.group.Propose(entry); err != nil {
			return fmt.Errorf("propose to %s: %w", s.journal.Path(), err)
		}
	}
	return s.work(records)
}

// isSealerBehind reports whether further entries must wait for the sealer. That bounds the messages in memory.
func (s *store) isSealerBehind() bool { return s.sealing > 0 && s.unsealed >= 2*s.sealSize() }

// awaitSealer ends a round of the local group.
func (s *store) awaitSealer() error {
	for {
		if failure := s.sealer.failure.Load(); failure != nil {
			return *failure
		}
		if err := s.install(); err != nil {
			return err
		}
		if !s.isSealerBehind() || s.sealer.stuck.Load() {
			return s.vacate()
		}
		<-s.sealer.progress
	}
}

// work does all work of the group. A local group has no messages to send.
func (s *store) work(records int) error {
	m := s.replica.member
	for w, ok := s.group.Next(); ok; w, ok = s.group.Next() {
		if m != nil {
			m.send(w.Send)
		}
		if err := s.write(w.Write, records); err != nil {
			return err
		}
		if m != nil {
			m.finish(w)
		} else {
			for _, e := range w.Apply {
				if err := s.apply(e); err != nil {
					return err
				}
			}
		}
		s.group.Written(w)
	}
	return s.group.Err()
}

// write appends to the journal. Another group may have used up the reserved room. Raft cannot take a write back, so
// write then waits for space.
func (s *store) write(list []journal.Record, records int) error {
	for len(list) > 0 {
		start := time.Now()
		err := s.journal.Append(list)
		if !isTemporary(err) || s.isRecovering {
			s.replica.engine.meter.addSync(time.Since(start), records)
			return err
		}
		select {
		case <-time.After(retryInterval):
		case <-s.replica.lifetime.Done():
			return err
		}
	}
	return nil
}

func (s *store) apply(e group.Entry) error {
	r := s.replica
	if err := r.apply(e.Index, e.Data); err != nil {
		return explain(err, s.journal.Path())
	}
	s.unsealed += int64(max(len(e.Data)+r.out.Generated, recordOverhead*len(r.out.Results))/disk.PageSize+1) * disk.PageSize
	if seal := r.out.Seal; seal != nil {
		s.sealing++
		s.unsealed, s.checkpointSize, s.lastSeal, s.sealProposed = 0, int64(len(seal.Checkpoint)), time.Now(), false
	}
	if r.out.Seal != nil || r.out.Reclaimable {
		signal(s.sealer.wake)
	}
	r.out.Reset()
	return nil
}

// explain adds the file and a remedy to an error of the state machine. Errors of the archive have both already.
func explain(err error, path string) error {
	switch {
	case errors.Is(err, state.ErrVersion):
		return fmt.Errorf("%s was %w (%w): run that version", path, disk.ErrVersion, err)
	case errors.Is(err, state.ErrMalformed):
		return fmt.Errorf("%s is %w (%w): restore the store from a backup", path, disk.ErrDamaged, err)
	}
	return err
}

// install makes the manifest of a written seal the group's snapshot, which releases the log before it.
func (s *store) install() error {
	snapshot := s.sealer.written.Load()
	if snapshot == nil {
		return nil
	}
	if fits, err := s.reserve(int64(len(snapshot.Data)) + restartRoom/2); !fits {
		s.sealer.stuck.Store(true)
		return err
	}
	if err := s.group.Compact(snapshot.Index, snapshot.Data); err != nil {
		return err
	}
	if err := s.work(0); err != nil {
		return err
	}
	s.sealing--
	s.sealer.stuck.Store(false)
	s.sealer.written.Store(nil)
	signal(s.sealer.wake)
	for _, other := range s.replica.engine.Replicas()[FileGroup:] {
		if other != s.replica && s.journal.Held(other.store.slot) > s.opts.maxHeld() {
			other.crowded.Store(true)
			other.queue.wake()
		}
	}
	return s.replica.engine.vacateRoster()
}

// maxHeld is the size of the journal above which quiet groups move their records to its end.
func (o *Options) maxHeld() int64 { return 3 * o.SealSize }

// vacate rewrites the group's log if it keeps a much larger part of the journal from being recycled.
func (s *store) vacate() error {
	const ratio = 8
	if !s.replica.crowded.Swap(false) || s.journal.Held(s.slot) < ratio*s.group.Size() {
		return nil
	}
	if fits, err := s.reserve(s.group.Size() + restartRoom); !fits {
		return err
	}
	if err := s.group.Rewrite(); !isTemporary(err) {
		return err
	}
	return nil
}

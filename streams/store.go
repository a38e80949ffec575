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
	replica *replica
	opts    *Options
	journal *journal.Journal
	group   *group.Group
	archive *archive
	sealer  *sealer
	space   space

	unsealed       int64 // log bytes since the last seal
	checkpointSize int64
	sealing        int // seals that are applied and not yet the group's snapshot
	lastSeal       time.Time
}

// sealSize grows with the checkpoint, so that checkpoints stay a fraction of all writes.
func (s *store) sealSize() int64 { return max(s.opts.SealSize, min(2*s.checkpointSize, 1<<30)) }

// untilSeal returns the time from the last clock reading until the next seal.
func (s *store) untilSeal() time.Duration {
	if s.sealing > 0 || s.space.least > freeing {
		return state.Never
	}
	full := s.space.least > growing
	if s.unsealed >= s.sealSize() || full && s.unsealed >= s.margin()/2 {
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
		s.replica.addRecord(freeing, func(b []byte) []byte { return state.AppendSeal(b, compact) })
	}
	return nil
}

// commit writes the entries with one sync and applies them.
func (s *store) commit(entries [][]byte, records int) error {
	for _, entry := range entries {
		if err := s.group.Propose(entry); err != nil {
			return fmt.Errorf("propose to %s: %w", s.journal.Path(), err)
		}
	}
	if err := s.work(records); err != nil {
		return err
	}
	// If the sealer falls behind, the replica waits for it, which bounds the messages in memory.
	for {
		if err := s.install(); err != nil {
			return err
		}
		if s.sealing == 0 || s.unsealed < 2*s.sealSize() || s.sealer.stuck.Load() || s.replica.engine.Err() != nil {
			return nil
		}
		<-s.sealer.progress
	}
}

// work does all work of the group. A group with one voter has no messages to send.
func (s *store) work(records int) error {
	r := s.replica
	for w, ok := s.group.Next(); ok; w, ok = s.group.Next() {
		if len(w.Write) > 0 {
			start := time.Now()
			err := s.journal.Append(w.Write)
			if r.engine.meter.addSync(time.Since(start), records); err != nil {
				return err
			}
		}
		for _, e := range w.Apply {
			if err := r.apply(e.Index, e.Data); err != nil {
				return explain(err, s.journal.Path())
			}
			s.unsealed += int64(max(len(e.Data)+r.out.Generated, recordOverhead*len(r.out.Results))/disk.PageSize+1) * disk.PageSize
			if seal := r.out.Seal; seal != nil {
				s.sealing++
				s.unsealed, s.checkpointSize, s.lastSeal = 0, int64(len(seal.Checkpoint)), time.Now()
			}
			if r.out.Seal != nil || r.out.Reclaimable {
				signal(s.sealer.wake)
			}
			r.out.Reset()
		}
		s.group.Written(w)
	}
	return s.group.Err()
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
	return nil
}

func (s *store) close() error {
	s.archive.close()
	return s.journal.Close()
}

package streams

import (
	"math"
	"slices"
	"sync"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk"
)

// restartRoom is the room in the journal that only snapshots and restarts may use.
const restartRoom = 16 * disk.PageSize

// space is what a store knows about the free space on its disk.
type space struct {
	least    class // the lowest class of records that is admitted
	free     int64 // an estimate between measurements
	measured time.Time
}

// margin is the room in the journal that publishes leave for acknowledgements and deletions.
func (s *store) margin() int64 { return max(s.opts.SealSize/16, 2*restartRoom) }

func (s *store) reserve(n int64) (fits bool, err error) {
	if err = s.journal.Reserve(n); disk.IsFull(err) && s.journal.Err() == nil {
		return false, nil
	}
	return err == nil, err
}

// freeSpace returns the free bytes on a disk. If they are unknown, only failing writes reveal a full disk.
func freeSpace(fs disk.FS) int64 {
	if free, err := fs.Free(); err == nil {
		return free
	}
	return math.MaxInt64
}

// canSeal reports whether the disk can take a further size bytes of messages, seal all messages and compact a file.
// Publishes stop before the disk is really full, because freeing space needs a seal too.
func (s *store) canSeal(size int64) bool {
	written, unwritten := s.archive.sizes()
	need := 2*size + s.unsealed + unwritten + 2*s.checkpointSize + min(s.opts.SealSize/2, written/4) + s.margin()
	now := s.replica.clock.at
	if s.space.free -= 2 * size; s.space.free/2 < need+s.opts.SealSize || now.Sub(s.space.measured) >= retryInterval {
		s.space.free, s.space.measured = freeSpace(s.opts.FS), now
	}
	if s.space.free < need && s.journal.Trim(size+2*s.margin()+restartRoom) == nil {
		s.space.free = freeSpace(s.opts.FS)
	}
	return s.space.free >= need && !s.sealer.stuck.Load()
}

// admit refuses records of the round, class by class, until the others are sure to fit into the journal. An entry
// cannot be taken back once raft has it.
func (s *store) admit() error {
	r := s.replica
	size := func() (n int64) {
		for _, d := range r.drafts {
			if d.effect {
				n += int64(len(d.entry)) + recordOverhead
			}
		}
		return n
	}
	least := growing
	for _, step := range [...]struct {
		margin int64
		next   class
	}{{s.margin(), ordinary}, {s.margin() / 4, freeing}, {0, noEffect}} {
		need := size() + step.margin + restartRoom
		if least <= deferrable {
			need += int64(len(r.deferred.entry))
		}
		if least > growing || s.canSeal(size()) {
			if fits, err := s.reserve(need); err != nil {
				return err
			} else if fits {
				break
			}
		}
		least = step.next
		for _, d := range r.drafts {
			d.refuse(least, api.CodeInsufficientResources.Err(), r.deferred)
		}
	}
	if least <= deferrable && r.deferred.effect {
		r.drafts, r.deferred = slices.Insert(r.drafts, 0, r.deferred), r.queue.newDraft()
	}
	s.setLeast(least)
	return nil
}

func (s *store) setLeast(least class) {
	full, wasFull := least > growing, s.space.least > growing
	if s.space.least = least; full != wasFull {
		s.replica.queue.frugal.Store(full)
		signal(s.sealer.wake)
	}
	if e := s.replica.engine; (full || wasFull) && e.logSpace() && e.opts.OnFull != nil {
		e.opts.OnFull()
	}
}

// spaceLog is what the log has said about the disk, which all replicas share.
type spaceLog struct {
	mu     sync.Mutex // guards the fields below
	isFull bool
	at     time.Time // of the last line about a full disk
}

// logSpace logs changes between a full disk and one with space, and reports whether it has logged a full one. At the
// edge, large publishes are refused while small ones fit, so that happens at most once a minute.
func (e *Engine) logSpace() bool {
	l := &e.spaceLog
	l.mu.Lock()
	defer l.mu.Unlock()
	switch full := slices.ContainsFunc(e.Replicas(), func(r *Replica) bool { return r.queue.frugal.Load() }); {
	case full && !l.isFull && time.Since(l.at) >= time.Minute:
		l.isFull, l.at = true, time.Now()
		e.opts.Log.Error("the disk is full: streams refuse publishes until space is freed or messages are deleted", "dir", e.opts.FS.Path(""))
		return true
	case !full && l.isFull:
		l.isFull = false
		e.opts.Log.Info("the disk has space again: streams accept publishes", "dir", e.opts.FS.Path(""))
	}
	return false
}

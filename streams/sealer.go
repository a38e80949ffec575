package streams

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/group"
	"shoal/streams/state"
)

const (
	scrubRate     = 1 << 20          // bytes a second, on average
	scrubPause    = time.Second      // after each file
	scrubInterval = 10 * time.Minute // between passes
)

// sealer is the goroutine that writes, checks and deletes sealed files.
type sealer struct {
	replica    *Replica
	opts       *Options
	archive    *archive
	machine    *machine
	quit, done chan struct{}
	wake       chan struct{}
	progress   chan struct{} // signaled when written or stuck is set, and on failure

	written atomic.Pointer[group.Snapshot] // a seal that is on disk; the replica installs and clears it
	cleanup atomic.Pointer[cleanup]        // asks the replica for a seal
	stuck   atomic.Bool                    // a seal waits for disk space
	failure atomic.Pointer[error]          // has ended the goroutine

	installing manifest // the content of written
	scrubbed   fileID   // the file that was checked last
}

func newSealer(r *Replica) *sealer {
	return &sealer{
		replica: r, opts: &r.engine.opts, archive: r.machine.archive, machine: r.machine,
		quit: make(chan struct{}), wake: make(chan struct{}, 1), progress: make(chan struct{}, 1),
	}
}

func (s *sealer) start() {
	s.done = make(chan struct{})
	go s.run()
}

// stop waits for the end of the goroutine, if it runs.
func (s *sealer) stop() {
	if s.done != nil {
		close(s.quit)
		<-s.done
		s.done = nil
	}
}

func (s *sealer) run() {
	defer close(s.done)
	scrub := time.NewTimer(scrubPause)
	defer scrub.Stop()
	for {
		if err := s.step(); err != nil {
			s.failure.Store(&err)
			s.notify()
			return
		}
		var retry <-chan time.Time
		if s.stuck.Load() {
			retry = time.After(retryInterval)
		}
		select {
		case <-s.wake:
		case <-retry:
		case <-scrub.C:
			scrub.Reset(s.scrub())
		case <-s.quit:
			return
		}
	}
}

func (s *sealer) notify() {
	signal(s.progress)
	s.replica.queue.wake()
}

func (s *sealer) step() error {
	if s.installing != nil && s.written.Load() == nil {
		s.archive.install(s.installing)
		s.installing = nil
	}
	// The order matters: all must be at least as new as the seal, and the pins at least as new as all.
	seal, isPending := s.archive.oldestPending()
	var all []state.File
	m := s.machine
	if err := m.query(func() error { all = m.state.Files(); return nil }); err != nil {
		return nil // the replica reports it
	}
	if err := s.reclaim(all); err != nil {
		return err
	}
	switch {
	case !isPending:
		s.planCleanup(all)
	case s.installing == nil:
		listed, err := s.write(seal, s.isNeeded(all, seal.ID))
		if s.stuck.Store(isTemporary(err)); err == nil {
			s.installing = listed
			s.written.Store(&group.Snapshot{Index: seal.index, Data: listed.encode()})
		} else if !isTemporary(err) {
			return fmt.Errorf("seal stream files: %w", err)
		}
		s.notify()
	}
	return nil
}

// isTemporary reports whether err is a lack of disk space or file descriptors.
func isTemporary(err error) bool {
	return disk.IsFull(err) || errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// isNeeded reports whether a reader or a replay may read the data file of a seal.
func (s *sealer) isNeeded(all []state.File, seal uint64) bool {
	i, ok := slices.BinarySearchFunc(all, seal, func(f state.File, id uint64) int { return cmp.Compare(f.ID, id) })
	return ok && all[i].Live > 0 || s.archive.isPinned(seal)
}

// reclaim deletes the files that a seal has replaced, and the data files without messages.
func (s *sealer) reclaim(all []state.File) error {
	var unused []fileID
	for _, l := range s.archive.list() {
		if l.Obsolete || l.ID.Kind == dataFile && !s.isNeeded(all, l.ID.Seal) {
			unused = append(unused, l.ID)
		}
	}
	if len(unused) == 0 {
		return nil
	}
	s.machine.awaitReaders()
	return s.archive.remove(unused...)
}

// write writes the files of a seal and returns the new manifest.
func (s *sealer) write(seal pendingSeal, withData bool) (manifest, error) {
	size := seal.size()
	if !withData {
		size -= seal.DataSize
		s.machine.awaitReaders() // they could otherwise look for the file later
	}
	if s.stuck.Load() && freeSpace(s.opts.FS) < size+size/64 {
		return nil, syscall.ENOSPC
	}
	m := s.archive.list()
	for i, l := range m {
		_, kept := slices.BinarySearch(seal.Files, l.ID.Seal)
		m[i].Obsolete = !kept || l.ID.Kind == checkpointFile
	}
	ids := []fileID{{seal.ID, dataFile}, {seal.ID, indexFile}, {seal.ID, checkpointFile}}
	for _, id := range ids {
		if id.Kind == dataFile && !withData || id.Kind == indexFile && len(seal.Index) == 0 {
			continue
		}
		l, err := s.writeFile(id, seal.Seal)
		if err != nil {
			return nil, cmp.Or(s.archive.remove(ids...), err)
		}
		m = append(m, l)
	}
	return m, nil
}

func (s *sealer) writeFile(id fileID, seal *state.Seal) (listing, error) {
	w, err := files.Create(s.opts.FS, id.name(s.archive.group))
	if err != nil {
		return listing{}, err
	}
	defer w.Abort()
	switch id.Kind {
	case indexFile:
		_, err = w.Write(seal.Index)
	case checkpointFile:
		_, err = w.Write(seal.Checkpoint)
	default:
		w.Compress(seal.WantsCompression)
		buf := make([]byte, min(seal.DataSize, 64<<10))
		for err == nil && w.Size() < seal.DataSize {
			p := buf[:min(int64(len(buf)), seal.DataSize-w.Size())]
			if err = seal.ReadData(p, w.Size(), s.archive.readData); err == nil {
				_, err = w.Write(p)
			}
		}
	}
	l := listing{ID: id, Size: w.Size()}
	if err == nil {
		l.Hash, err = w.Commit()
		s.archive.noteSaved(id, w.Saved())
	}
	return l, err
}

// scrub checks the next file and returns the time to wait before another one.
func (s *sealer) scrub() time.Duration {
	for _, l := range s.archive.list() {
		if l.ID.compare(s.scrubbed) > 0 {
			s.scrubbed = l.ID
			if !s.archive.verify(l.ID) && l.ID.Kind == checkpointFile && s.replica.IsLeader() { // the state is in memory, so a seal repairs it
				s.cleanup.CompareAndSwap(nil, new(cleanup))
				s.replica.queue.wake()
			}
			return scrubPause + time.Duration(l.Size/scrubRate)*time.Second
		}
	}
	s.scrubbed = fileID{}
	return scrubInterval
}

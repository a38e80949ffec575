package streams

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/group"
	"shoal/streams/journal"
	"shoal/streams/state"
)

// recover opens the replica's store, loads the last checkpoint and applies the log after it.
func (r *replica) recover() error {
	opts := &r.engine.opts
	names, err := files.List(opts.FS, filePrefix)
	if err != nil {
		return err
	}
	if found, err := files.List(opts.FS, "journal"); err == nil && len(found) == 0 && len(names) > 0 {
		return fmt.Errorf("%s is %w (the file is missing): restore the store from a backup", opts.FS.Path("journal"), disk.ErrDamaged)
	}
	segment := min(max(opts.SealSize/8, restartRoom), 4<<20) / disk.PageSize * disk.PageSize
	j, err := journal.Open(opts.FS, journal.Options{SegmentSize: segment, Spare: opts.SealSize / 2})
	if err != nil {
		return err
	}
	a := newArchive(opts.FS, slog.New(slog.DiscardHandler)) // until recovery ends, errors are returned instead
	s := &store{replica: r, opts: opts, journal: j, archive: a, lastSeal: time.Now()}
	s.sealer = &sealer{replica: r, opts: opts, archive: a, wake: make(chan struct{}, 1), progress: make(chan struct{}, 1)}
	r.store, r.machine.archive = s, a
	if s.group, err = group.Open(j, group.Options{Group: groupID}); err != nil {
		return err
	}
	restored, err := s.loadSnapshot()
	if err != nil {
		return err
	}
	r.machine.state = restored
	r.register(restored.Streams(), restored.Accounts())
	if err := s.work(0); err != nil {
		return err
	}
	r.clock.now, a.log = restored.Now(), opts.Log
	if err := s.checkFiles(restored.Files()); err != nil {
		return err
	}
	return s.tidy(names)
}

func (s *store) loadSnapshot() (*state.State, error) {
	m, err := parseManifest(s.group.Snapshot().Data)
	if err != nil {
		return nil, explain(err, s.journal.Path())
	}
	if m == nil {
		return state.New(s.archive), nil
	}
	s.archive.install(m)
	id := m[len(m)-1].ID
	f, err := s.archive.openListed(id)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s.checkpointSize = f.Size()
	checkpoint := make([]byte, f.Size())
	if _, err := f.ReadAt(checkpoint, 0); err != nil {
		return nil, err
	}
	restored, err := state.Restore(checkpoint, s.archive)
	return restored, explain(err, s.opts.FS.Path(id.name()))
}

// checkFiles checks the trailers of the files that hold messages. Reads and the scrubber check their contents.
func (s *store) checkFiles(all []state.File) error {
	for _, l := range s.archive.list() {
		if !l.Obsolete && s.sealer.isNeeded(all, l.ID.Seal) {
			f, err := s.archive.openListed(l.ID)
			if err != nil {
				return err
			}
			f.Close()
		}
	}
	return nil
}

// tidy deals with the files that the manifest does not list. It deletes only those that the log writes again.
func (s *store) tidy(names []string) error {
	fs, listed := s.opts.FS, s.archive.list()
	var rewritten []fileID
	var unknown []string
	for _, name := range names {
		id, ok := parseFileName(name)
		i, isListed := slices.BinarySearchFunc(listed, id, func(l listing, id fileID) int { return l.ID.compare(id) })
		switch {
		case ok && isListed:
		case ok && s.archive.pendingSeal(id.Seal) != nil:
			rewritten = append(rewritten, id)
		case ok && i == len(listed):
			return fmt.Errorf("%s is %w, or the journal is an old copy: restore the matching journal, or move the file away",
				fs.Path(name), disk.ErrForeign)
		default:
			unknown = append(unknown, name)
		}
	}
	for _, name := range unknown {
		moved, err := files.MoveAside(fs, name)
		if err != nil {
			return err
		}
		s.opts.Log.Warn("moved aside a file that belongs to no stream; delete it if you do not need it", "file", fs.Path(moved))
	}
	if len(rewritten) > 0 {
		if err := s.archive.remove(rewritten...); err != nil {
			return err
		}
	}
	return files.RemoveUnfinished(fs, filePrefix)
}

// forgetVolatile proposes to delete the consumers and origins that do not survive a restart.
func (r *replica) forgetVolatile() {
	for _, st := range r.machine.state.Streams() {
		s := r.streams[st.ID]
		for _, c := range st.Consumers() {
			if c.Config.MemoryStorage {
				s.DeleteConsumer(c.Name, nil)
			}
		}
		for _, name := range st.Origins() {
			if strings.HasPrefix(name, "~") {
				s.SetOrigin(name, 0, nil)
			}
		}
	}
}

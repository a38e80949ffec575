package streams

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/group"
	"shoal/streams/journal"
	"shoal/streams/state"
)

// recover opens the journal and loads all replicas. It does not start them.
func (e *Engine) recover() error {
	durable := newReplica(e, FileGroup, api.StorageFile)
	e.replicas.Store(&[]*Replica{newReplica(e, MemoryGroup, api.StorageMemory), durable})
	names, err := files.List(e.opts.FS, "g")
	if err != nil {
		return err
	}
	if err := e.openJournal(names); err != nil {
		return asJournalError(err)
	}
	if err := durable.openStore(group.Options{Group: FileGroup}); err != nil {
		return asJournalError(err)
	}
	if err := durable.store.recover(names); err != nil {
		return err
	}
	return asJournalError(e.recoverShared(names))
}

func (e *Engine) openJournal(names []string) (err error) {
	opts := &e.opts
	isSealed := func(name string) bool {
		_, _, ok := parseFileName(name)
		return ok
	}
	if found, err := files.List(opts.FS, journalName); err == nil && len(found) == 0 && slices.ContainsFunc(names, isSealed) {
		return fmt.Errorf("%s is %w (the file is missing): restore the store from a backup", opts.FS.Path(journalName), disk.ErrDamaged)
	}
	segment := min(max(opts.SealSize/8, restartRoom), 4<<20) / disk.PageSize * disk.PageSize
	e.journal, err = journal.Open(opts.FS, journal.Options{SegmentSize: segment, Spare: opts.SealSize / 2})
	return err
}

// journalName is the start of the names of the journal's files.
const journalName = "journal"

// journalError adds ErrJournal to an error and keeps its text.
type journalError struct{ error }

func (e journalError) Unwrap() []error { return []error{e.error, ErrJournal} }

func asJournalError(err error) error {
	if errors.Is(err, disk.ErrDamaged) || errors.Is(err, disk.ErrForeign) {
		return journalError{err}
	}
	return err
}

// SetAside renames the journal and the files of the local streams, and gives the store a new identity. It deletes
// nothing. The files of shared groups stay, so a new replica need not copy those that have the right hash.
func SetAside(fs disk.FS) error {
	// The head goes last, so that an interrupted call leaves a journal that is still refused.
	for _, prefix := range []string{filePrefix(FileGroup), journalName + "-", journalName} {
		names, err := files.List(fs, prefix)
		for i := 0; i < len(names) && err == nil; i++ {
			_, err = files.MoveAside(fs, names[i])
		}
		if err != nil {
			return fmt.Errorf("set the journal aside: %w", err)
		}
	}
	j, err := journal.Open(fs, journal.Options{})
	if err != nil {
		return err
	}
	return j.Close()
}

func (r *Replica) openStore(o group.Options) error {
	e := r.engine
	if e.opts.Network != nil { // Until a seal, the state holds most of these entries anyway.
		o.CacheSize = int(e.opts.SealSize)
	}
	g, err := group.Open(e.journal, o)
	r.store = &store{replica: r, opts: &e.opts, journal: e.journal, slot: o.Group, group: g, isRecovering: true}
	return err
}

// recover loads the local group. Nobody else has its files, so any damage is an error.
func (s *store) recover(names []string) error {
	r := s.replica
	if err := s.load(func(fileID, error) {}); err != nil {
		return err
	}
	if err := s.work(0); err != nil {
		return err
	}
	if err := s.checkFiles(); err != nil {
		return err
	}
	r.clock.now = r.machine.state.Now()
	s.archive.onDamage = func(_ fileID, err error) { r.log.Error("cannot read a stream file", "error", err) }
	r.archive.Store(s.archive)
	return s.tidy(names)
}

// load gives the replica a new state machine, from the snapshot and the entries that raft has already handed out.
func (s *store) load(onDamage func(fileID, error)) error {
	r := s.replica
	s.archive = newArchive(s.opts.FS, r.group, onDamage)
	s.unsealed, s.sealing, s.lastSeal = 0, 0, time.Now()
	r.machine = &machine{state: state.New(s.archive), archive: s.archive}
	s.sealer = newSealer(r)
	restored, err := s.loadSnapshot()
	if err != nil {
		return err
	}
	r.machine.state = restored
	r.register(restored.Streams(), restored.Accounts())
	return s.group.Replay(s.apply)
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
	return restored, explain(err, s.opts.FS.Path(id.name(s.archive.group)))
}

// checkFiles checks the trailers of the files that hold messages. Reads and the scrubber check their contents.
func (s *store) checkFiles() (first error) {
	var all []state.File
	s.replica.machine.with(func() { all = s.replica.machine.state.Files() })
	for _, l := range s.archive.list() {
		if l.Obsolete || !s.sealer.isNeeded(all, l.ID.Seal) {
			continue
		}
		if f, err := s.archive.openListed(l.ID); err != nil {
			s.archive.noteDamage(l.ID, err)
			first = cmp.Or(first, err)
		} else {
			f.Close()
		}
	}
	return first
}

// tidy deals with the files that the manifest does not list. It deletes only those that the log writes again.
func (s *store) tidy(names []string) error {
	fs, listed := s.opts.FS, s.archive.list()
	var rewritten []fileID
	var unknown []string
	for _, name := range names {
		if !strings.HasPrefix(name, filePrefix(FileGroup)) {
			continue
		}
		_, id, ok := parseFileName(name)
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
	return files.RemoveUnfinished(fs, filePrefix(FileGroup))
}

// forgetVolatile proposes to delete the consumers and origins that do not survive a restart. In a shared group,
// the origins end with a leadership, and the consumers stay.
func (r *Replica) forgetVolatile() {
	for _, st := range r.machine.state.Streams() {
		if st.IsHidden() {
			continue
		}
		s := r.streams[st.ID]
		if r.member == nil {
			for _, c := range st.Consumers() {
				if c.Config.MemoryStorage {
					s.DeleteConsumer(c.Name, nil)
				}
			}
		}
		for _, name := range st.Origins() {
			if strings.HasPrefix(name, "~") {
				s.SetOrigin(name, 0, nil)
			}
		}
	}
}

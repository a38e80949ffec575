package streams

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/state"
)

const maxOpenFiles = 128

// archive reads sealed files. It serves a seal from memory until the seal is installed.
type archive struct {
	fs       disk.FS
	group    uint32
	onDamage func(fileID, error) // gets the first damage in each file

	mu       sync.Mutex // guards the fields below; never held during I/O
	listed   map[fileID]listing
	size     int64         // of the listed files
	pending  []pendingSeal // oldest first
	lastSeal uint64
	open     map[fileID]*openFile
	damaged  map[fileID]bool
	saved    map[fileID]int64 // bytes that compression saves; not in the manifest, because nodes differ in it

	// pins names the data files that a replay of the log would read, each with the seal that ends this need.
	// Any other data file can be deleted as soon as it has no live message, even on a disk too full for a seal.
	pins map[uint64]uint64
}

type pendingSeal struct {
	*state.Seal
	index uint64 // of its log entry
}

func (s pendingSeal) size() int64 { return s.DataSize + int64(len(s.Index)+len(s.Checkpoint)) }

type openFile struct {
	*files.File
	users int // archive.open counts as one
}

func newArchive(fs disk.FS, group uint32, onDamage func(fileID, error)) *archive {
	return &archive{
		fs: fs, group: group, onDamage: onDamage, saved: map[fileID]int64{},
		listed: map[fileID]listing{}, open: map[fileID]*openFile{}, damaged: map[fileID]bool{}, pins: map[uint64]uint64{},
	}
}

// ReadIndex implements [state.Archive].
func (a *archive) ReadIndex(file uint64, p []byte, off int64) error {
	if seal := a.pendingSeal(file); seal != nil {
		_, err := bytes.NewReader(seal.Index).ReadAt(p, off)
		return err
	}
	return a.read(fileID{file, indexFile}, p, off)
}

// ReadData implements [state.Archive]. The state calls it only while it applies an entry.
func (a *archive) ReadData(file uint64, p []byte, off int64) error {
	a.mu.Lock()
	a.pins[file] = a.lastSeal + 1
	a.mu.Unlock()
	return a.readData(file, p, off)
}

func (a *archive) readData(file uint64, p []byte, off int64) error {
	if seal := a.pendingSeal(file); seal != nil {
		return seal.ReadData(p, off, a.readData)
	}
	return a.read(fileID{file, dataFile}, p, off)
}

func (a *archive) read(id fileID, p []byte, off int64) error {
	f, err := a.acquire(id)
	if err == nil {
		_, err = f.ReadAt(p, off)
		a.release(f)
	}
	if err != nil {
		a.noteDamage(id, err)
	}
	return err
}

// openListed opens a file, bypassing the open files.
func (a *archive) openListed(id fileID) (*files.File, error) {
	a.mu.Lock()
	l := a.listed[id]
	a.mu.Unlock()
	f, err := files.Open(a.fs, id.name(a.group), l.Hash)
	if err == nil {
		a.noteSaved(id, f.Saved())
	}
	return f, err
}

func (a *archive) noteSaved(id fileID, n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.saved, id); n > 0 {
		a.saved[id] = n
	}
}

func (a *archive) acquire(id fileID) (*openFile, error) {
	a.mu.Lock()
	if f := a.open[id]; f != nil {
		f.users++
		a.mu.Unlock()
		return f, nil
	}
	a.mu.Unlock()

	file, err := a.openListed(id)
	if err != nil {
		return nil, err
	}
	f := &openFile{file, 2}
	a.mu.Lock()
	evicted := a.open[id]
	if evicted == nil && len(a.open) >= maxOpenFiles {
		for other := range a.open { // a random one
			evicted = a.open[other]
			delete(a.open, other)
			break
		}
	}
	a.open[id] = f
	a.mu.Unlock()
	a.release(evicted)
	return f, nil
}

// release drops one use of f, which may be nil.
func (a *archive) release(f *openFile) {
	if f == nil {
		return
	}
	a.mu.Lock()
	f.users--
	unused := f.users == 0
	a.mu.Unlock()
	if unused {
		f.Close()
	}
}

func (a *archive) closeFile(id fileID) {
	a.mu.Lock()
	f := a.open[id]
	delete(a.open, id)
	a.mu.Unlock()
	a.release(f)
}

func (a *archive) close() {
	for _, l := range a.list() {
		a.closeFile(l.ID)
	}
}

// verify checks a whole file and reports whether it is intact.
func (a *archive) verify(id fileID) bool {
	f, err := a.openListed(id)
	if err == nil {
		err = f.Verify()
		f.Close()
	}
	if err != nil {
		a.noteDamage(id, err)
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.damaged, id)
	return true
}

// isDamage reports whether err means that a file is missing or has the wrong content.
func isDamage(err error) bool {
	return errors.Is(err, disk.ErrDamaged) || errors.Is(err, disk.ErrForeign) || errors.Is(err, disk.ErrVersion)
}

// noteDamage reports the first damage in a file. It closes the file, so that the next read finds a restored copy.
func (a *archive) noteDamage(id fileID, err error) {
	a.closeFile(id)
	if !isDamage(err) {
		return
	}
	a.mu.Lock()
	_, isListed := a.listed[id]
	isNew := isListed && !a.damaged[id]
	if isNew {
		a.damaged[id] = true
	}
	a.mu.Unlock()
	if isNew {
		a.onDamage(id, err)
	}
}

func (a *archive) isDamaged(id fileID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.damaged[id]
}

// damagedFiles returns the files that have failed a check.
func (a *archive) damagedFiles() manifest {
	return slices.DeleteFunc(a.list(), func(l listing) bool { return !a.isDamaged(l.ID) })
}

// isReclaimed reports whether a file of an installed seal is gone because the log has made it useless.
func (a *archive) isReclaimed(id fileID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, isListed := a.listed[id]
	return !isListed && id.Seal <= a.lastSeal-uint64(len(a.pending))
}

func (a *archive) addSeal(index uint64, seal *state.Seal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.pending, a.lastSeal = append(a.pending, pendingSeal{seal, index}), seal.ID
	for _, file := range seal.Sources {
		a.pins[file] = seal.ID
	}
}

func (a *archive) pendingSeal(id uint64) *state.Seal {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.pending {
		if s.ID == id {
			return s.Seal
		}
	}
	return nil
}

func (a *archive) oldestPending() (pendingSeal, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pending) == 0 {
		return pendingSeal{}, false
	}
	return a.pending[0], true
}

func (a *archive) isPinned(file uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pins[file] != 0
}

// install switches to the files of a manifest that is on disk.
func (a *archive) install(m manifest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	seal := m.seal()
	for _, l := range m {
		a.size += l.Size - a.listed[l.ID].Size
		a.listed[l.ID] = l
	}
	a.lastSeal = max(a.lastSeal, seal)
	a.pending = slices.DeleteFunc(a.pending, func(s pendingSeal) bool { return s.ID <= seal })
	maps.DeleteFunc(a.pins, func(_, until uint64) bool { return until <= seal })
}

func (a *archive) list() manifest {
	a.mu.Lock()
	m := slices.Collect(maps.Values(a.listed))
	a.mu.Unlock()
	slices.SortFunc(m, func(a, b listing) int { return a.ID.compare(b.ID) })
	return m
}

// remove deletes files that nobody reads any more. They need not exist.
func (a *archive) remove(ids ...fileID) error {
	for _, id := range ids {
		a.closeFile(id)
		if err := a.fs.Remove(id.name(a.group)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete a stream file: %w", err)
		}
		a.mu.Lock()
		a.size -= a.listed[id].Size
		delete(a.listed, id)
		delete(a.saved, id)
		delete(a.damaged, id)
		a.mu.Unlock()
	}
	return a.fs.SyncDir()
}

func (a *archive) sizes() (written, unwritten int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.pending {
		unwritten += s.size()
	}
	return a.size, unwritten
}

func (a *archive) addStats(s *Stats) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.Files += len(a.listed)
	s.FileBytes += a.size
	s.Seals += a.lastSeal - uint64(len(a.pending))
	for id, n := range a.saved {
		s.FileBytes -= min(n, a.listed[id].Size) // 0 until the file is listed
	}
	for _, id := range slices.SortedFunc(maps.Keys(a.damaged), fileID.compare) {
		s.Damaged = append(s.Damaged, a.fs.Path(id.name(a.group)))
	}
}

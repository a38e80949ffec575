package journal

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"

	"shoal/streams/disk"
)

// MaxData is the largest size of the data of a record.
const MaxData = 1 << 30

// maxSpare is the room in bytes that Release keeps. It deletes further segments.
const maxSpare = 256 << 20

// ErrClosed is the result of calls after Close.
var ErrClosed = errors.New("the journal is closed")

// Record is the unit of storage. Read and Release select records by Group and Index; indexes may repeat
// and go back. The journal does not interpret the other fields.
type Record struct {
	Group       uint16
	Kind        uint8
	Index, Term uint64
	Data        []byte
}

// Stats describe a journal. Sizes are in bytes and count whole pages.
type Stats struct {
	Size    int64  // all files
	Used    int64  // the log, which a restart reads
	Room    int64  // available without a new segment
	Syncs   uint64 // syncs of the log since Open
	Written uint64 // bytes that those syncs covered
}

// Journal is an open journal. It is safe for concurrent use.
type Journal struct {
	fs       disk.FS
	label    label
	head     disk.File
	spare    int // Options.Spare in pages
	preparer sync.WaitGroup

	// These belong to the caller that has set writing.
	buf       disk.Buffer
	nextWrite uint64

	// resizing guards the head file and is held for each change of the order of segments. It is taken before mu.
	resizing sync.Mutex

	// mu guards the fields below and the extents of segments. It is never held during I/O.
	mu        sync.Mutex
	written   sync.Cond // signals the end of a batch
	ring      ring
	waiting   *batch // collects records while another batch is written
	writing   int    // pages of the batch that is being written, or 0
	reserved  int    // pages that the last Reserve has promised and Append has not used
	preparing bool
	prepareAt uint64 // the value of stats.Written from which the preparer may run
	released  map[uint16]uint64
	recovered map[uint16][]Record
	stats     Stats
	err       error
}

// batch is the records of the callers that share a sync.
type batch struct {
	records []Record
	size    int64
	done    bool
	err     error
}

func newJournal(fs disk.FS, spare int) *Journal {
	j := &Journal{fs: fs, spare: spare, released: map[uint16]uint64{}}
	j.written.L = &j.mu
	return j
}

// ID returns the random identity that the journal got when it was created. It is never 0.
func (j *Journal) ID() uint64 { return j.label.id }

// Path returns the name of the head file, for messages.
func (j *Journal) Path() string { return j.fs.Path(headName) }

// Append returns when the records are on disk. A crash keeps all of them or none.
//
// If the ring needs a new segment and cannot get one, nothing is written and the call may be repeated;
// disk.IsFull recognizes a full disk. A failed write or sync is final: see Err.
func (j *Journal) Append(records []Record) error {
	var size int64
	for _, r := range records {
		if len(r.Data) > MaxData {
			return fmt.Errorf("a record of %d bytes is too large for the journal", len(r.Data))
		}
		size += int64(recordHeader + len(r.Data))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if size == 0 || j.err != nil {
		return j.err
	}
	if j.waiting == nil {
		j.waiting = new(batch)
	}
	b := j.waiting
	b.records, b.size = append(b.records, records...), b.size+size
	for j.writing > 0 && !b.done {
		j.written.Wait()
	}
	if !b.done { // This caller writes for all that have joined the batch.
		j.waiting, j.writing = nil, pagesFor(b.size)
		b.err = j.write(b.records, j.writing)
		b.done, j.writing = true, 0
		j.written.Broadcast()
	}
	return b.err
}

// unlocked releases mu while it runs f. The other unexported methods in this file also expect mu to be held.
func (j *Journal) unlocked(f func() error) error {
	j.mu.Unlock()
	defer j.mu.Lock()
	return f()
}

// lockResizing takes resizing in the right order.
func (j *Journal) lockResizing() {
	j.mu.Unlock()
	j.resizing.Lock()
	j.mu.Lock()
}

// change runs I/O that overwrites a file. After a failure the content is unknown and the page cache may
// claim to be clean, so the journal never tries again. The cause is not wrapped, because the caller
// must not take it for a full disk and retry.
func (j *Journal) change(f func() error) error {
	err := j.unlocked(f)
	if err != nil {
		err = fmt.Errorf("the journal has failed: %v: check the disk, then restart the server", err)
		if j.err == nil {
			j.err = err
		}
	}
	return err
}

// write stores a batch. Each segment is synced before the next is touched, so the remains of a torn
// write are all in the segment where the log ends.
func (j *Journal) write(records []Record, pages int) error {
	if err := j.makeRoom(pages, 0); err != nil {
		return err
	}
	current, page := j.ring.end()
	segments := j.ring.segments[current:]
	position := extent{write: j.nextWrite, page: page, pages: pages}
	h := header{previous: j.ring.last, flags: firstOfBatch}
	err := j.change(func() error {
		e := encoder{records: records}
		for i, left := 0, pages; left > 0; i, page = i+1, 1 {
			s := segments[i]
			n := min(left, s.pages-page)
			h.write = j.nextWrite
			j.nextWrite++
			if err := s.writePages(j.buf.Pages(n), page, h, &e); err != nil {
				return err
			}
			s.last, h, left = h.write, header{previous: h.write}, left-n
		}
		return nil
	})
	if err != nil {
		return err
	}
	segments[0].addBatch(position, records)
	j.ring.used, j.ring.last = j.ring.used+pages, h.previous
	j.stats.Syncs += j.nextWrite - position.write
	j.stats.Written += uint64(pages) * pageSize
	j.prepare()
	j.reserved = max(0, j.reserved-pages)
	return nil
}

// Reserve makes sure that the next n bytes can be appended even if the disk fills up. A record takes
// 24 bytes more than its data, and each Append is rounded up to 4 KiB; Reserve adds one page for that.
// Reservations do not add up. The call does no I/O if there is room already.
func (j *Journal) Reserve(n int64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	pages := pagesFor(n) + 1
	err := j.makeRoom(pages, 0)
	if err == nil {
		j.reserved = pages
	}
	return err
}

// makeRoom adds segments until there is room for pages, but leaves keepFree bytes on the disk.
func (j *Journal) makeRoom(pages int, keepFree int64) (err error) {
	for err == nil && j.err == nil && j.ring.room() < pages {
		j.lockResizing()
		if j.err == nil && j.ring.room() < pages {
			err = j.grow(keepFree)
		}
		j.resizing.Unlock()
	}
	if j.err != nil {
		return j.err
	}
	return err
}

// grow adds a segment. The log may enter it only when the head lists it. The caller holds resizing.
func (j *Journal) grow(keepFree int64) error {
	next := j.ring
	var s *segment
	err := j.unlocked(func() error {
		free, err := j.fs.Free()
		if err != nil {
			return err
		}
		if free-keepFree < j.segmentSize() || len(next.segments) >= maxSegments {
			return syscall.ENOSPC
		}
		s, err = createSegment(j.fs, label{j.label.id, j.label.pages, next.unusedNumber()})
		return err
	})
	if err != nil {
		return fmt.Errorf("adding segment %d to %s: %w", len(next.segments)+1, j.Path(), err)
	}
	next.add(s)
	err = j.change(func() error { return j.writeHead(next) })
	j.ring.add(s)
	return err
}

func (j *Journal) segmentSize() int64 { return int64(j.label.pages) * pageSize }

// prepare starts a goroutine that adds spare segments, if too few are left.
func (j *Journal) prepare() {
	pages := j.reserved + j.spare
	if j.spare == 0 || j.preparing || j.ring.room() >= pages || j.stats.Written < j.prepareAt+uint64(j.segmentSize()/16) {
		return
	}
	j.preparing = true
	j.preparer.Go(func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		// The last free space is left to other files. Append reports an error if it needs the segment.
		if j.makeRoom(pages, 8*int64(j.spare)*pageSize) != nil {
			j.prepareAt = j.stats.Written
		}
		j.preparing = false
	})
}

// Release gives up the records of a group with an index less than below. The oldest segment is recycled
// when all its records are released, which takes a sync. Until then a restart recovers them, and the
// group has to release them again.
func (j *Journal) Release(group uint16, below uint64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lockResizing()
	defer j.resizing.Unlock()
	j.released[group] = max(j.released[group], below)
	n := j.ring.releasable(j.released)
	if n == 0 || j.err != nil {
		return j.err
	}
	// The segments may be overwritten only when the head no longer starts with them.
	next := j.ring
	next.rotate(n)
	if err := j.change(func() error { return j.writeHead(next) }); err != nil {
		return err
	}
	for _, s := range j.ring.segments[:n] {
		s.extents = s.extents[:0]
	}
	j.ring.rotate(n)
	return j.shrink(max(pagesFor(maxSpare), j.reserved+j.spare))
}

// Replace appends records that supersede all earlier records of their group, and gives those up as Release does.
// It lets a quiet group move out of the oldest segment. The group must make no other call at the same time.
func (j *Journal) Replace(group uint16, records []Record) error {
	if err := j.Append(records); err != nil {
		return err
	}
	j.mu.Lock()
	j.ring.keepLastBatch(group)
	j.mu.Unlock()
	return j.Release(group, 0)
}

// Held returns how many bytes of the log cannot be recycled before a group releases or replaces its records.
func (j *Journal) Held(group uint16) int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return int64(j.ring.held(group, j.released[group])) * pageSize
}

// Recycle lets a new group take the number of one that has released all its records. It reports false while a
// restart would still recover some of them.
func (j *Journal) Recycle(group uint16) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ring.held(group, 0) > 0 {
		return false
	}
	delete(j.released, group)
	return true
}

// Groups returns the groups whose records Recovered has not handed over.
func (j *Journal) Groups() []uint16 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Sorted(maps.Keys(j.recovered))
}

// Trim deletes spare segments to free space for other files. It keeps room for keep bytes, regardless of
// earlier calls of Reserve.
func (j *Journal) Trim(keep int64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lockResizing()
	defer j.resizing.Unlock()
	return j.shrink(pagesFor(keep) + 1)
}

// shrink deletes the segments that are not needed for keep pages of room. The caller holds resizing.
func (j *Journal) shrink(keep int) error {
	if j.err != nil {
		return j.err
	}
	removed := j.ring.cut(j.writing + keep)
	if len(removed) == 0 {
		return nil
	}
	next := j.ring
	err := j.change(func() error { return j.writeHead(next) })
	return j.unlocked(func() error {
		for _, s := range removed {
			s.file.Close()
			if err == nil {
				err = j.fs.Remove(fileName(s.number))
			}
		}
		return err
	})
}

// Recovered hands over the records of a group that Open has found, in the order of writing. They include
// the oldest record that was not released and all later ones. A second call returns nil.
func (j *Journal) Recovered(group uint16) []Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	records := j.recovered[group]
	delete(j.recovered, group)
	return records
}

// Read reads the records of a group with an index in [from, to) from the disk, in the order of writing.
// It leaves out released records. The group must not call Release at the same time.
func (j *Journal) Read(group uint16, from, to uint64) ([]Record, error) {
	j.mu.Lock()
	segments, err := j.ring.segments, j.err
	from = max(from, j.released[group])
	extents := make([][]extent, len(segments))
	for i, s := range segments {
		for _, e := range s.extents {
			if e.group == group && e.high >= from && e.low < to {
				extents[i] = append(extents[i], e)
			}
		}
	}
	j.mu.Unlock()
	if err != nil {
		return nil, err
	}
	var found []Record
	for i := range segments {
		for _, e := range extents[i] {
			records, err := readBatch(segments[i:], e)
			if err != nil {
				return nil, err
			}
			for _, r := range records {
				if r.Group == group && r.Index >= from && r.Index < to {
					found = append(found, r)
				}
			}
		}
	}
	return found, nil
}

// Stats returns the current statistics. It never waits for the disk.
func (j *Journal) Stats() Stats {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.stats
	s.Size = pageSize + int64(len(j.ring.segments))*j.segmentSize()
	s.Used, s.Room = int64(j.ring.used)*pageSize, int64(j.ring.room())*pageSize
	return s
}

// Err returns the error that has ended the journal, or nil. It never waits for the disk.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// Close waits for the current write and closes the files. It notes the end of the log in the head, so
// that the next Open notices the loss of even the last write.
func (j *Journal) Close() error {
	j.mu.Lock()
	defer j.preparer.Wait()
	defer j.mu.Unlock()
	failure := j.err
	if failure == ErrClosed {
		return nil
	}
	j.err = ErrClosed
	for j.writing > 0 {
		j.written.Wait()
	}
	j.buf.Free()
	j.lockResizing()
	defer j.resizing.Unlock()
	return j.unlocked(func() (err error) {
		if failure == nil {
			err = j.writeHead(j.ring)
		}
		return errors.Join(err, j.closeFiles())
	})
}

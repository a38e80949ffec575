package journal

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"shoal/streams/disk"
)

// Options configure a journal.
type Options struct {
	// SegmentSize is the size of each file of a new journal: a multiple of 4 KiB from 8 KiB to 64 MiB.
	// The default is 4 MiB. An existing journal keeps its size. A journal has at most 2,024 segments.
	SegmentSize int64
	// Spare is the room in bytes that a goroutine prepares beyond the last Reserve, so that Append
	// and Reserve seldom wait for a new segment. It starts when a sixteenth of a segment has been
	// written, so a journal that is hardly used stays small. With 0 there is no goroutine.
	Spare int64
}

// Open opens the journal in fs, or creates one with a new ID. An existing journal needs no free space.
// If a file is unusable, Open changes nothing, and the error wraps disk.ErrDamaged, disk.ErrVersion or
// disk.ErrForeign.
func Open(fs disk.FS, opts Options) (*Journal, error) {
	size := cmp.Or(opts.SegmentSize, 4<<20)
	if size%pageSize != 0 || size < 2*pageSize || size > maxSegmentPages*pageSize {
		return nil, fmt.Errorf("invalid journal segment size %d", size)
	}
	names, err := fs.List()
	if err != nil {
		return nil, err
	}
	found := segmentNumbers(names)
	if !slices.Contains(names, headName) {
		if len(found) > 0 {
			return nil, damaged(fs.Path(headName), "it is missing")
		}
		if err := createHead(fs, int(size/pageSize)); err != nil {
			return nil, fmt.Errorf("creating the journal: %w", err)
		}
	}
	j := newJournal(fs, pagesFor(opts.Spare))
	if j.head, err = fs.OpenDirect(headName); err != nil {
		return nil, err
	}
	if err := j.load(found); err != nil {
		j.closeFiles()
		return nil, err
	}
	if slices.Contains(names, tempName) {
		fs.Remove(tempName) // If this fails, the next new file replaces it.
	}
	return j, nil
}

func segmentNumbers(names []string) (numbers []uint16) {
	for _, name := range names {
		n, _ := strconv.ParseUint(strings.TrimPrefix(name, segmentPrefix), 10, 16)
		if n > 0 && n <= maxSegments && name == fileName(uint16(n)) {
			numbers = append(numbers, uint16(n))
		}
	}
	return numbers
}

func createHead(fs disk.FS, pages int) error {
	var random [8]byte
	rand.Read(random[:])
	id := le.Uint64(random[:])>>1 | 1 // Raft reserves 0 and the highest IDs.
	return createFile(fs, headName, func(f disk.File) error {
		_, err := f.WriteAt(head{label: label{id: id, pages: pages}}.encode(), 0)
		return err
	})
}

func (j *Journal) readHead() (head, error) {
	size, err := j.head.Size()
	if err != nil {
		return head{}, err
	}
	if size < pageSize {
		return head{}, damaged(j.Path(), "it is cut off")
	}
	page := disk.Pages(1)
	if _, err := j.head.ReadAt(page, 0); err != nil {
		return head{}, err
	}
	return parseHead(page, j.Path())
}

// writeHead stores the order of r in place, which needs no free space.
func (j *Journal) writeHead(r ring) error {
	h := head{label: j.label, before: r.before, last: r.last, segments: r.numbers()}
	if _, err := j.head.WriteAt(h.encode(), 0); err != nil {
		return err
	}
	return j.head.Sync()
}

// load recovers the journal. found lists the segments in the directory.
func (j *Journal) load(found []uint16) error {
	h, err := j.readHead()
	if err != nil {
		return err
	}
	j.label = h.label
	j.ring = ring{capacity: h.pages - 1, before: h.before, last: h.before}
	// A crash while the ring grows or shrinks leaves segments that the head does not list. They become spare.
	found = slices.DeleteFunc(found, func(n uint16) bool { return slices.Contains(h.segments, n) })
	for _, number := range append(h.segments, found...) {
		s, err := openSegment(j.fs, label{h.id, h.pages, number})
		if err != nil {
			return err
		}
		j.ring.add(s)
	}
	r := recovery{ring: &j.ring, path: j.Path(), records: map[uint16][]Record{}}
	if err := r.run(h.last); err != nil {
		return err
	}
	// The remains of a torn write would fit behind a new write with the same number.
	j.recovered, j.nextWrite = r.records, max(r.highest, j.ring.last)+1

	// After kill -9, all that was just read may still be unsynced. Callers are about to rely on it.
	if j.ring.used > 0 {
		if err := j.ring.segments[(j.ring.used-1)/j.ring.capacity].file.Sync(); err != nil {
			return err
		}
	}
	if err := j.fs.SyncDir(); err != nil {
		return err
	}
	return j.writeHead(j.ring)
}

func (j *Journal) closeFiles() error {
	err := j.head.Close()
	for _, s := range j.ring.segments {
		err = errors.Join(err, s.file.Close())
	}
	return err
}

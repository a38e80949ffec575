package journal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"shoal/streams/disk"
)

// segment is a file of the ring.
type segment struct {
	label
	file disk.File
	path string

	last    uint64   // the number of its last write
	extents []extent // the batches that start in it, in order
}

// extent locates the records that one group has in one batch.
type extent struct {
	group       uint16
	low, high   uint64 // the lowest and the highest index
	write       uint64 // the first write of the batch
	page, pages int    // the batch may continue in the next segments
}

// addBatch notes the records of the batch at the position in e.
func (s *segment) addBatch(e extent, records []Record) {
	start := len(s.extents)
	for _, r := range records {
		added := s.extents[start:]
		if i := slices.IndexFunc(added, func(e extent) bool { return e.group == r.Group }); i >= 0 {
			added[i].low, added[i].high = min(added[i].low, r.Index), max(added[i].high, r.Index)
		} else {
			e.group, e.low, e.high = r.Group, r.Index, r.Index
			s.extents = append(s.extents, e)
		}
	}
}

// createFile makes a file that has its name only when fill has written all of it.
func createFile(fs disk.FS, name string, fill func(disk.File) error) (err error) {
	f, err := fs.Create(tempName)
	if err != nil {
		return err
	}
	f.Close()
	defer func() {
		if err != nil {
			fs.Remove(tempName) // If this fails, the next file replaces it.
		}
	}()
	if f, err = fs.OpenDirect(tempName); err != nil {
		return err
	}
	defer f.Close()
	if err := fill(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := fs.Rename(tempName, name); err != nil {
		return err
	}
	return fs.SyncDir()
}

// createSegment makes a segment of blank pages. They have checksums, so a page of zeros is damage.
func createSegment(fs disk.FS, l label) (*segment, error) {
	err := createFile(fs, fileName(l.number), func(f disk.File) error {
		const step = 128 // Short writes let the syncs of the log pass between them.
		var memory disk.Buffer
		defer memory.Free()
		buf := memory.Pages(min(step, l.pages))
		clear(buf)
		for at := 0; at < l.pages; at += step {
			n := min(step, l.pages-at)
			clear(pageOf(buf, 0))
			for i := range n {
				header{}.put(pageOf(buf, i), l.seed(at+i))
			}
			if at == 0 {
				l.put(buf)
			}
			if _, err := f.WriteAt(buf[:n*pageSize], int64(at)*pageSize); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return openSegment(fs, l)
}

func openSegment(fs disk.FS, l label) (*segment, error) {
	path := fs.Path(fileName(l.number))
	f, err := fs.OpenDirect(fileName(l.number))
	if errors.Is(err, os.ErrNotExist) {
		return nil, damaged(path, "it is missing")
	}
	if err != nil {
		return nil, err
	}
	return &segment{label: l, file: f, path: path}, nil
}

// check reads the first pages of the segment into buf, and checks its label and its size.
func (s *segment) check(buf []byte) error {
	size, err := s.file.Size()
	if err != nil {
		return err
	}
	if size < pageSize {
		return damaged(s.path, "it is cut off")
	}
	if err := s.read(buf[:min(int64(len(buf)), size/pageSize*pageSize)], 0); err != nil {
		return err
	}
	switch l, err := parseLabel(buf, s.path); {
	case err != nil:
		return err
	case l.id != s.id:
		return fmt.Errorf("%s is %w than the file %q beside it: put the right file back", s.path, disk.ErrForeign, headName)
	case l != s.label:
		return damaged(s.path, "it has the content of %s", fileName(l.number))
	case size != int64(s.pages)*pageSize:
		return damaged(s.path, "it has %d bytes instead of %d", size, s.pages*pageSize)
	}
	return nil
}

func (s *segment) read(buf []byte, page int) error {
	_, err := s.file.ReadAt(buf, int64(page)*pageSize)
	if err == io.EOF {
		return damaged(s.path, "it is cut off")
	}
	return err
}

// writePages fills buf from e, and stores it durably at a page as one write.
// h has the numbers of the write, and firstOfBatch if that applies.
func (s *segment) writePages(buf []byte, at int, h header, e *encoder) error {
	h.flags |= firstOfWrite
	for i, n := 0, len(buf)/pageSize; i < n; i++ {
		page := pageOf(buf, i)
		h.used = e.fill(page[pageHeader:])
		if i == n-1 {
			h.flags |= lastOfWrite
		}
		if len(e.records) == 0 {
			h.flags |= lastOfBatch
		}
		h.put(page, s.seed(at+i))
		h.flags = 0
	}
	if _, err := s.file.WriteAt(buf, int64(at)*pageSize); err != nil {
		return err
	}
	return s.file.Sync()
}

// readBatch reads the batch of an extent of segments[0].
func readBatch(segments []*segment, e extent) ([]Record, error) {
	buf := disk.Pages(e.pages)
	for k, at, rest := 0, e.page, buf; len(rest) > 0; k, at = k+1, 1 {
		s := segments[k]
		n := min(len(rest)/pageSize, s.pages-at)
		if err := s.read(rest[:n*pageSize], at); err != nil {
			return nil, err
		}
		for i := range n {
			if h, intact := parseHeader(pageOf(rest, i), s.seed(at+i)); !intact || h.write != e.write+uint64(k) {
				return nil, damaged(s.path, "page %d has changed", at+i)
			}
		}
		rest = rest[n*pageSize:]
	}
	records, ok := parseRecords(appendPayloads(nil, buf))
	if !ok {
		return nil, damaged(segments[0].path, "invalid records at page %d", e.page)
	}
	return records, nil
}

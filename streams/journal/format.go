package journal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"shoal/streams/disk"
)

// All numbers are little-endian. Every version must keep the first three fields of a label.
//
//	label:   checksum 4, magic 8, version 4, journal ID 8, pages in a segment 4, segment number 2
//	head:    label with segment number 0, before 8, last 8, count 2, segment numbers 2 each
//	segment: a page with the label, then pages of the log
//	page:    checksum 4, number of the write 8, length used 2, flags 2, number of the previous write 8, payload
//	record:  length of the data 4, group 2, kind 1, unused 1, index 8, term 8, data
//
// The payloads of a batch, put together, are its records. A blank page has the write number 0.
const (
	magic   = "shoaljnl"
	version = 1

	pageSize     = disk.PageSize
	pageHeader   = 24
	pagePayload  = pageSize - pageHeader
	recordHeader = 24
	headHeader   = 48

	maxSegments     = (pageSize - headHeader) / 2
	maxSegmentPages = 64 << 20 / pageSize
)

// The flags of a page.
const (
	firstOfWrite = 1 << iota
	lastOfWrite
	firstOfBatch
	lastOfBatch
)

const (
	headName      = "journal"
	segmentPrefix = "journal-"
	tempName      = "journal.new"
)

// fileName returns the name of a segment, or of the head for number 0.
func fileName(number uint16) string {
	if number == 0 {
		return headName
	}
	return fmt.Sprintf("%s%04d", segmentPrefix, number)
}

var le = binary.LittleEndian

func pageOf(buf []byte, i int) []byte { return buf[i*pageSize:][:pageSize] }

func checksum(page []byte, seed uint32) uint32 {
	return crc32.Update(seed, crc32.MakeTable(crc32.Castagnoli), page[4:pageSize])
}

// label identifies a file of a journal.
type label struct {
	id     uint64
	pages  int // in a segment, including the page of the label
	number uint16
}

// seed starts the checksum of a page, so that a page from another place counts as damage.
func (l label) seed(page int) uint32 { return uint32(l.id) ^ uint32(l.number)<<16 ^ uint32(page) }

// put writes the label and the checksum of the whole page.
func (l label) put(page []byte) {
	copy(page[4:], magic)
	le.PutUint32(page[12:], version)
	le.PutUint64(page[16:], l.id)
	le.PutUint32(page[24:], uint32(l.pages))
	le.PutUint16(page[28:], l.number)
	le.PutUint32(page, checksum(page, 0))
}

func parseLabel(page []byte, path string) (label, error) {
	l := label{id: le.Uint64(page[16:]), pages: int(le.Uint32(page[24:])), number: le.Uint16(page[28:])}
	switch v := le.Uint32(page[12:]); {
	case le.Uint32(page) != checksum(page, 0) || string(page[4:12]) != magic:
		return l, damaged(path, "wrong checksum in the first page")
	case v != version:
		return l, fmt.Errorf("%s was %w (format %d, not %d): run that version", path, disk.ErrVersion, v, version)
	case l.id == 0 || l.pages < 2 || l.pages > maxSegmentPages:
		return l, damaged(path, "invalid label")
	}
	return l, nil
}

// head says where the log is.
type head struct {
	label
	before   uint64   // the number of the write before the first segment
	last     uint64   // the log reaches at least this write
	segments []uint16 // in the order of the log, then the spare ones
}

func (h head) encode() []byte {
	page := disk.Pages(1)
	le.PutUint64(page[30:], h.before)
	le.PutUint64(page[38:], h.last)
	le.PutUint16(page[46:], uint16(len(h.segments)))
	for i, number := range h.segments {
		le.PutUint16(page[headHeader+2*i:], number)
	}
	h.put(page)
	return page
}

func parseHead(page []byte, path string) (head, error) {
	l, err := parseLabel(page, path)
	if err != nil {
		return head{}, err
	}
	h := head{label: l, before: le.Uint64(page[30:]), last: le.Uint64(page[38:])}
	count := int(le.Uint16(page[46:]))
	if l.number != 0 || count > maxSegments {
		return h, damaged(path, "it is not a list of segments")
	}
	for i := range count {
		number := le.Uint16(page[headHeader+2*i:])
		if number == 0 || slices.Contains(h.segments, number) {
			return h, damaged(path, "invalid list of segments")
		}
		h.segments = append(h.segments, number)
	}
	return h, nil
}

// header is the start of a page of the log.
type header struct {
	write, previous uint64
	used            int
	flags           uint16
}

// put writes the header and the checksum of the whole page.
func (h header) put(page []byte, seed uint32) {
	le.PutUint64(page[4:], h.write)
	le.PutUint16(page[12:], uint16(h.used))
	le.PutUint16(page[14:], h.flags)
	le.PutUint64(page[16:], h.previous)
	le.PutUint32(page, checksum(page, seed))
}

func parseHeader(page []byte, seed uint32) (h header, intact bool) {
	h = header{write: le.Uint64(page[4:]), used: int(le.Uint16(page[12:])), flags: le.Uint16(page[14:]), previous: le.Uint64(page[16:])}
	return h, le.Uint32(page) == checksum(page, seed) && h.used <= pagePayload
}

// appendPayloads appends the payloads of pages that are known to be intact.
func appendPayloads(b, pages []byte) []byte {
	payload := func(page []byte) []byte { return page[pageHeader:][:le.Uint16(page[12:])] }
	size := 0
	for page := range slices.Chunk(pages, pageSize) {
		size += len(payload(page))
	}
	b = slices.Grow(b, size)
	for page := range slices.Chunk(pages, pageSize) {
		b = append(b, payload(page)...)
	}
	return b
}

// encoder copies records directly into the payloads of pages.
type encoder struct {
	records []Record // those that are not completely encoded
	offset  int      // in the first record, counting its header
}

// fill encodes as much as fits into p, clears the rest, and returns the length used.
func (e *encoder) fill(p []byte) (n int) {
	for n < len(p) && len(e.records) > 0 {
		r := &e.records[0]
		var c int
		if e.offset < recordHeader {
			var h [recordHeader]byte
			le.PutUint32(h[0:], uint32(len(r.Data)))
			le.PutUint16(h[4:], r.Group)
			h[6] = r.Kind
			le.PutUint64(h[8:], r.Index)
			le.PutUint64(h[16:], r.Term)
			c = copy(p[n:], h[e.offset:])
		} else {
			c = copy(p[n:], r.Data[e.offset-recordHeader:])
		}
		n += c
		if e.offset += c; e.offset == recordHeader+len(r.Data) {
			e.records, e.offset = e.records[1:], 0
		}
	}
	clear(p[n:])
	return n
}

// parseRecords decodes a batch. The records point into b.
func parseRecords(b []byte) (records []Record, ok bool) {
	for len(b) > 0 {
		if len(b) < recordHeader || int64(le.Uint32(b)) > int64(len(b)-recordHeader) {
			return nil, false
		}
		end := recordHeader + int(le.Uint32(b))
		records = append(records, Record{
			Group: le.Uint16(b[4:]), Kind: b[6], Index: le.Uint64(b[8:]), Term: le.Uint64(b[16:]), Data: b[recordHeader:end:end],
		})
		b = b[end:]
	}
	return records, true
}

func pagesFor(bytes int64) int { return int((bytes + pagePayload - 1) / pagePayload) }

func damaged(path, format string, args ...any) error {
	return fmt.Errorf("%s is %w (%s): restore the store directory from a backup, or move it away to start empty",
		path, disk.ErrDamaged, fmt.Sprintf(format, args...))
}

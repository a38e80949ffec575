package journal

import "shoal/streams/disk"

// recovery reads the log, finds its end, and tells an unfinished write from damage.
type recovery struct {
	ring    *ring
	path    string // the file in which the log ends
	records map[uint16][]Record
	highest uint64 // the highest write number after the end of the log

	// The batch that is being read. start is nil between batches, and in a batch whose start was released.
	start   *segment
	extent  extent
	payload []byte
}

// run reads the ring. The log must reach the write atLeast.
func (r *recovery) run(atLeast uint64) error {
	buf := disk.Pages(r.ring.capacity + 1)
	for i, s := range r.ring.segments {
		current, _ := r.ring.end()
		if i > current {
			buf = buf[:2*pageSize] // The first page shows whether the log has reached a segment.
		}
		err := s.check(buf)
		at := 1
		if err == nil && i == current {
			r.path = s.path
			at, err = r.readWrites(s, buf)
		}
		if err == nil {
			err = r.checkRest(s, buf, at)
		}
		if err != nil {
			return err
		}
	}
	if r.ring.last < atLeast {
		return damaged(r.path, "the log ends at write %d, but write %d was synced", r.ring.last, atLeast)
	}
	return nil
}

// readWrites reads the complete writes of a segment, and returns the page after them.
func (r *recovery) readWrites(s *segment, buf []byte) (int, error) {
	start := 1
	var first header
	for at := 1; at < s.pages; at++ {
		h, intact := parseHeader(pageOf(buf, at), s.seed(at))
		if !intact {
			return 0, damaged(s.path, "wrong checksum in page %d", at)
		}
		if at == start {
			first = h
		}
		if first.flags&firstOfWrite == 0 || h.write != first.write || h.write <= r.ring.last || h.previous != r.ring.last {
			break
		}
		if h.flags&lastOfWrite == 0 {
			continue
		}
		if first.flags&firstOfBatch != 0 { // This drops a batch that a crash has cut off between two writes.
			r.start, r.extent, r.payload = s, extent{write: h.write, page: start}, nil
		}
		if err := r.addToBatch(buf[start*pageSize:(at+1)*pageSize], h.flags&lastOfBatch != 0); err != nil {
			return 0, err
		}
		s.last, r.ring.last = h.write, h.write
		r.ring.used += at + 1 - start
		start = at + 1
	}
	return start, nil
}

func (r *recovery) addToBatch(pages []byte, complete bool) error {
	if r.start == nil {
		return nil
	}
	r.payload = appendPayloads(r.payload, pages)
	r.extent.pages += len(pages) / pageSize
	if !complete {
		return nil
	}
	records, ok := parseRecords(r.payload)
	if !ok {
		return damaged(r.start.path, "invalid records at page %d", r.extent.page)
	}
	for _, record := range records {
		r.records[record.Group] = append(r.records[record.Group], record)
	}
	r.start.addBatch(r.extent, records)
	r.start = nil
	return nil
}

// checkRest looks for signs that the log once went on after its end. A wrong checksum is harmless here,
// because an intact page has marked the end.
func (r *recovery) checkRest(s *segment, buf []byte, at int) error {
	for ; at < len(buf)/pageSize; at++ {
		h, intact := parseHeader(pageOf(buf, at), s.seed(at))
		if !intact {
			continue
		}
		if h.previous > r.ring.last {
			return damaged(r.path, "the log ends at write %d, but write %d was synced", r.ring.last, h.previous)
		}
		r.highest = max(r.highest, h.write)
	}
	return nil
}

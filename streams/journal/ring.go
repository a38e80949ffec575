package journal

import "slices"

// ring is the order of the segments and the end of the log in them. It does no I/O.
type ring struct {
	// segments holds the log and then the spare segments. Its elements are never overwritten, so
	// a copy of the slice stays valid.
	segments []*segment
	capacity int    // pages of the log in one segment
	used     int    // pages from the start of the first segment to the end of the log
	before   uint64 // the number of the write before the first segment
	last     uint64 // the number of the last synced write
}

// room returns the number of pages after the end of the log.
func (r *ring) room() int { return len(r.segments)*r.capacity - r.used }

// end returns the segment and the page where the next write starts.
func (r *ring) end() (segment, page int) { return r.used / r.capacity, 1 + r.used%r.capacity }

// releasable returns how many segments at the start are full and hold only released records.
func (r *ring) releasable(below map[uint16]uint64) int {
	full, _ := r.end()
	for i, s := range r.segments[:full] {
		if slices.ContainsFunc(s.extents, func(e extent) bool { return e.high >= below[e.group] }) {
			return i
		}
	}
	return full
}

// held returns the number of pages from the first segment with a record of the group, from the index from on,
// to the end of the log.
func (r *ring) held(group uint16, from uint64) int {
	for i, s := range r.segments {
		if slices.ContainsFunc(s.extents, func(e extent) bool { return e.group == group && e.high >= from }) {
			return r.used - i*r.capacity
		}
	}
	return 0
}

// keepLastBatch forgets all batches of a group except the newest.
func (r *ring) keepLastBatch(group uint16) {
	var last uint64
	for _, s := range slices.Backward(r.segments) {
		for _, e := range s.extents {
			if e.group == group {
				last = max(last, e.write)
			}
		}
		s.extents = slices.DeleteFunc(s.extents, func(e extent) bool { return e.group == group && e.write < last })
	}
}

// rotate makes the first n segments the last spare ones.
func (r *ring) rotate(n int) {
	r.before = r.segments[n-1].last
	r.segments = slices.Concat(r.segments[n:], r.segments[:n])
	r.used -= n * r.capacity
}

func (r *ring) add(s *segment) { r.segments = append(slices.Clip(r.segments), s) }

// cut removes and returns the spare segments that are not needed for keep pages of room.
func (r *ring) cut(keep int) []*segment {
	n := len(r.segments) - max(0, r.room()-keep)/r.capacity
	removed := r.segments[n:]
	r.segments = r.segments[:n]
	return removed
}

// unusedNumber returns the lowest number that no segment has.
func (r *ring) unusedNumber() uint16 {
	next := uint16(1)
	for _, number := range slices.Sorted(slices.Values(r.numbers())) {
		if number == next {
			next++
		}
	}
	return next
}

func (r *ring) numbers() []uint16 {
	numbers := make([]uint16, len(r.segments))
	for i, s := range r.segments {
		numbers[i] = s.number
	}
	return numbers
}

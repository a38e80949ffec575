package state

import (
	"math"
	"slices"

	"shoal/subjects"
)

// ref points to a live message.
type ref struct {
	*row
	chunk *chunk
	index int
}

// filter is a list of patterns. The nil filter matches all subjects.
type filter []string

func newFilter(patterns []string) filter {
	if len(patterns) == 0 || slices.Contains(patterns, ">") || slices.Contains(patterns, "") {
		return nil
	}
	return patterns
}

func (f filter) matches(subject string) bool {
	for _, pattern := range f {
		// A longer pattern cannot match, and a huge one would make each step of a scan slow.
		if len(pattern) <= len(subject) && subjects.Match(pattern, subject) {
			return true
		}
	}
	return f == nil
}

func (f filter) isLiteral() bool {
	return f != nil && !slices.ContainsFunc(f, subjects.HasWildcard[string])
}

// eachSubject visits every subject that matches f once. Wildcards take a pass over the subject table.
func (st *Stream) eachSubject(f filter, visit func(id uint32, s *subject)) {
	t := &st.subjects
	if f.isLiteral() {
		ids := make([]uint32, 0, 8)
		for _, name := range f {
			if id, ok := t.ids[name]; ok {
				ids = append(ids, id)
			}
		}
		slices.Sort(ids)
		for _, id := range slices.Compact(ids) {
			visit(id, &t.all[id])
		}
		return
	}
	for id := range t.all {
		if s := &t.all[id]; s.count > 0 && f.matches(s.name) {
			visit(uint32(id), s)
		}
	}
}

// chunkAt returns the index of the first chunk that ends at or after seq.
func (st *Stream) chunkAt(seq uint64) int {
	lo, hi := 0, len(st.chunks)
	if hi == 0 || seq <= st.chunks[0].last {
		return 0
	}
	for lo < hi {
		if mid := (lo + hi) / 2; st.chunks[mid].last < seq {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

func (st *Stream) find(seq uint64) (ref, bool) {
	k := st.chunkAt(seq)
	if k == len(st.chunks) || seq < st.chunks[k].first {
		return ref{}, false
	}
	c := st.chunks[k]
	rows := st.table(c)
	i := c.search(rows, seq)
	return ref{&rows[i], c, i}, rows[i].seq == seq && c.isLive(i)
}

// mustFind finds a message that another part of the state refers to.
func (st *Stream) mustFind(seq uint64) ref {
	m, ok := st.find(seq)
	require(ok, "reference to a missing message")
	return m
}

// scanChunks visits the messages in [from, to] in order until visit returns false. It skips chunks without any
// of the subject bits in mask. visit may remove messages.
func (st *Stream) scanChunks(from, to, mask uint64, visit func(ref) bool) {
	for from <= to {
		k := st.chunkAt(from)
		for k < len(st.chunks) && st.chunks[k].subjects&mask == 0 && st.chunks[k].last < to {
			k++
		}
		if k == len(st.chunks) || st.chunks[k].first > to {
			return
		}
		c := st.chunks[k]
		rows := st.table(c)
		for i := c.search(rows, from); i < len(rows); i++ {
			if rows[i].seq > to || c.isLive(i) && !visit(ref{&rows[i], c, i}) {
				return
			}
		}
		from = c.last + 1
	}
}

// scan is like scanChunks, for the messages that match f.
func (st *Stream) scan(f filter, from, to uint64, visit func(ref) bool) {
	if f == nil {
		st.scanChunks(from, to, math.MaxUint64, visit)
		return
	}
	recent, matched := uint32(math.MaxUint32), false
	matches := func(m ref) bool {
		if m.subject != recent {
			recent, matched = m.subject, f.matches(st.subjects.all[m.subject].name)
		}
		return matched
	}

	// The subject table can narrow the range. With wildcards, that is worth its cost only after as many
	// mismatches as there are subjects.
	if !f.isLiteral() {
		budget := len(st.subjects.all) + 1
		st.scanChunks(from, to, math.MaxUint64, func(m ref) bool {
			if matches(m) {
				return visit(m)
			}
			budget, from = budget-1, m.seq
			return budget > 0
		})
		if budget > 0 {
			return
		}
	}
	var first, last, mask uint64 = math.MaxUint64, 0, 0
	st.eachSubject(f, func(id uint32, s *subject) {
		if s.last >= from && s.first <= to {
			first, last, mask = min(first, s.first), max(last, s.last), mask|subjectBit(id)
		}
	})
	st.scanChunks(max(from, first), min(to, last), mask, func(m ref) bool {
		return mask&subjectBit(m.subject) == 0 || !matches(m) || visit(m)
	})
}

// count returns the number of messages in [from, to] that match f. It prefers summaries to tables.
func (st *Stream) count(f filter, from, to uint64) uint64 {
	from, to = max(from, st.first()), min(to, st.last)
	switch {
	case from > to:
		return 0
	case f == nil:
		return st.countAll(from, to)
	case !f.isLiteral() && to-from < uint64(len(st.subjects.all))/2:
		return st.countByScan(f, from, to)
	}
	var total, inside, outside uint64
	st.eachSubject(f, func(_ uint32, s *subject) {
		total += s.count
		if max(s.first, st.first()) >= from && s.last <= to {
			inside += s.count
		} else if s.last < from || s.first > to {
			outside += s.count
		}
	})
	switch {
	case inside+outside == total:
		return inside
	case total == st.msgs:
		return st.countAll(from, to)
	case to == st.last && from-st.first() < to-from:
		return total - st.countByScan(f, 0, from-1)
	}
	return st.countByScan(f, from, to)
}

func (st *Stream) countAll(from, to uint64) (n uint64) {
	if from == st.first() && to == st.last {
		return st.msgs
	}
	for _, c := range st.chunks[st.chunkAt(from):] {
		switch lo, hi := max(from, c.first), min(to, c.last); {
		case lo > hi:
			return n
		case lo == c.first && hi == c.last:
			n += uint64(c.live)
		case c.last-c.first == uint64(c.live-1):
			n += hi - lo + 1
		default:
			n += st.countByScan(nil, lo, hi)
		}
	}
	return n
}

func (st *Stream) countByScan(f filter, from, to uint64) (n uint64) {
	st.scan(f, from, to, func(ref) bool { n++; return true })
	return n
}

package state

import (
	"slices"

	"shoal/subjects"
)

// maxUnindexed is the number of values that a matcher tests one by one. An index takes some KiB.
const maxUnindexed = 8

// matcher finds the values whose filter matches a subject.
type matcher[V comparable] struct {
	entries []matchEntry[V]
	slots   map[V]int // positions in entries
	index   *subjects.Index[V]
	multi   int // entries with overlapping patterns, which the index may return twice

	subject []byte // result is valid for this subject, unless it is empty
	result  subjects.Result[V]
	seen    map[V]bool
}

type matchEntry[V any] struct {
	value  V
	filter filter
}

func (f filter) patterns() []string {
	if f == nil {
		return []string{">"}
	}
	return f
}

// hasOverlap reports whether a subject may match several patterns. It does not examine long lists.
func (f filter) hasOverlap() bool {
	for i, a := range f {
		for _, b := range f[:i] {
			if _, ok := subjects.Intersect(a, b); ok || len(f) > 32 {
				return true
			}
		}
	}
	return false
}

func (m *matcher[V]) add(v V, f filter) {
	if m.slots == nil {
		m.slots, m.seen = map[V]int{}, map[V]bool{}
	}
	m.slots[v], m.subject = len(m.entries), m.subject[:0]
	m.entries = append(m.entries, matchEntry[V]{v, f})
	if f.hasOverlap() {
		m.multi++
	}
	if m.index != nil {
		m.insert(v, f)
	}
}

func (m *matcher[V]) insert(v V, f filter) {
	for _, pattern := range f.patterns() {
		m.index.Insert(pattern, "", v)
	}
}

func (m *matcher[V]) remove(v V) {
	i, ok := m.slots[v]
	if !ok {
		return
	}
	f, last := m.entries[i].filter, len(m.entries)-1
	if last == 0 {
		*m = matcher[V]{}
		return
	}
	m.entries[i], m.slots[m.entries[last].value] = m.entries[last], i
	m.entries, m.subject = slices.Delete(m.entries, last, last+1), m.subject[:0]
	delete(m.slots, v)
	if f.hasOverlap() {
		m.multi--
	}
	if m.index != nil {
		for _, pattern := range f.patterns() {
			m.index.Remove(pattern, "", v)
		}
	}
}

// match returns each matching value once, in no particular order. The slice is valid until the next call.
func (m *matcher[V]) match(subject string) []V {
	if len(m.entries) == 0 || string(m.subject) == subject {
		return m.result.Plain
	}
	m.subject = append(m.subject[:0], subject...)
	if len(m.entries) <= maxUnindexed {
		m.result.Plain = m.result.Plain[:0]
		for _, e := range m.entries {
			if e.filter.matches(subject) {
				m.result.Plain = append(m.result.Plain, e.value)
			}
		}
		return m.result.Plain
	}
	if m.index == nil { // built only now, so that idle streams have none
		m.index = subjects.NewIndex[V]()
		for _, e := range m.entries {
			m.insert(e.value, e.filter)
		}
	}
	m.index.Match(m.subject, &m.result)
	if m.multi > 0 {
		m.result.Plain = slices.DeleteFunc(m.result.Plain, func(v V) bool {
			seen := m.seen[v]
			m.seen[v] = true
			return seen
		})
		clear(m.seen)
	}
	return m.result.Plain
}

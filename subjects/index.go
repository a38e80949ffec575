package subjects

import (
	"sync/atomic"
	"unsafe"
)

// Index maps subjects to subscribers of type V. It is safe for concurrent use, and reads are lock-free.
//
// An entry consists of a subject, a queue group name (empty for none) and a value. The same value may be in
// many entries.
type Index[V comparable] struct {
	literals literals[V]
	patterns trie[V]
	changes  generations
	n        atomic.Int64
	inserted atomic.Uint64 // total number of insertions
}

// NewIndex returns an empty index.
func NewIndex[V comparable]() *Index[V] { return new(Index[V]) }

// Insert adds an entry. It returns false if the entry already exists or subject is not [Valid].
func (x *Index[V]) Insert(subject, queue string, v V) bool {
	if !Valid(subject) {
		return false
	}
	insert := x.literals.insert
	if HasWildcard(subject) {
		insert = x.patterns.insert
	}
	if !insert(subject, queue, v) {
		return false
	}
	x.n.Add(1)
	x.inserted.Add(1)
	x.changes.bump(subject)
	return true
}

// Remove removes an entry and reports whether it existed.
func (x *Index[V]) Remove(subject, queue string, v V) bool {
	if !Valid(subject) {
		return false
	}
	remove := x.literals.remove
	if HasWildcard(subject) {
		remove = x.patterns.remove
	}
	if !remove(subject, queue, v) {
		return false
	}
	x.n.Add(-1)
	x.changes.bump(subject)
	return true
}

// Match replaces the contents of r with the subscribers that match subject, in no particular order. It
// allocates only if r is too small. It may or may not see concurrent changes.
func (x *Index[V]) Match(subject []byte, r *Result[V]) {
	r.reset()
	s := unsafeString(subject)
	x.literals.match(s, r)
	if !x.patterns.empty() && Publishable(s) {
		x.patterns.match(s, r)
	}
}

// Stamp returns the current stamp of subject. Call it before the Match whose result is cached.
func (x *Index[V]) Stamp(subject []byte) Stamp { return x.changes.stamp(unsafeString(subject)) }

// Fresh reports whether the match result with the stamp s is still valid. It may report false for a valid
// result.
func (x *Index[V]) Fresh(s Stamp) bool { return x.changes.fresh(s) }

// Invalidate makes the stamps of all subjects that match pattern stale. Use it when a subscriber has changed
// in a way that affects cached results.
func (x *Index[V]) Invalidate(pattern string) { x.changes.bump(pattern) }

// Len returns the number of entries.
func (x *Index[V]) Len() int { return int(x.n.Load()) }

// Inserted returns the number of entries that were ever inserted.
func (x *Index[V]) Inserted() uint64 { return x.inserted.Load() }

// All calls yield for each entry, in no particular order, until yield returns false. It may or may not see
// concurrent changes.
func (x *Index[V]) All(yield func(subject, queue string, v V) bool) {
	var r Result[V]
	entries := func(subject string, s *subs[V]) bool {
		r.reset()
		s.appendTo(&r)
		for _, v := range r.Plain {
			if !yield(subject, "", v) {
				return false
			}
		}
		for _, g := range r.Queues {
			for _, v := range g.Members {
				if !yield(subject, g.Name, v) {
					return false
				}
			}
		}
		return true
	}
	if x.literals.all(entries) {
		x.patterns.all(entries)
	}
}

// unsafeString returns b as a string without copying. The string is valid only until b changes.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

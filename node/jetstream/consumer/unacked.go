package consumer

import (
	"iter"
	"slices"
	"sort"
)

// entry describes a message that was delivered and not acknowledged.
type entry struct {
	seq         uint64
	consumerSeq uint64  // of the first delivery
	since       instant // when the wait for the acknowledgement began; a delay shifts it
	deliveries  uint32  // 0 marks a hole
	kiB         uint16  // approximate size
	queued      bool    // it waits for its redelivery
}

// entries is a list that is sorted by sequence. A removal leaves a hole, but never at the front.
type entries struct {
	items []entry
	start int // the items before it are holes
	live  int
}

func (l *entries) len() int { return l.live }

// first returns the entry with the lowest sequence, or nil. Like all pointers into the list, it is valid until add.
func (l *entries) first() *entry {
	if l.live == 0 {
		return nil
	}
	return &l.items[l.start]
}

func (l *entries) search(seq uint64) int {
	rest := l.items[l.start:]
	if len(rest) == 0 || seq <= rest[0].seq {
		return l.start
	}
	return l.start + sort.Search(len(rest), func(i int) bool { return rest[i].seq >= seq })
}

// find returns the entry for seq, or nil.
func (l *entries) find(seq uint64) *entry {
	if i := l.search(seq); i < len(l.items) && l.items[i].seq == seq && l.items[i].deliveries > 0 {
		return &l.items[i]
	}
	return nil
}

// add inserts an entry whose sequence is not in the list.
func (l *entries) add(e entry) {
	if len(l.items) == cap(l.items) && l.live <= len(l.items)/2 {
		l.items, l.start = slices.DeleteFunc(l.items, func(e entry) bool { return e.deliveries == 0 }), 0
	}
	if n := len(l.items); n == 0 || e.seq > l.items[n-1].seq {
		l.items = append(l.items, e)
	} else {
		l.items = slices.Insert(l.items, l.search(e.seq), e)
	}
	l.live++
}

func (l *entries) remove(e *entry) {
	e.deliveries = 0
	if l.live--; l.live == 0 {
		l.items, l.start = l.items[:0], 0
		return
	}
	for l.items[l.start].deliveries == 0 {
		l.start++
	}
}

// all iterates in order. The loop may remove entries.
func (l *entries) all() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for i := l.start; i < len(l.items); i++ {
			if e := &l.items[i]; e.deliveries > 0 && !yield(e) {
				return
			}
		}
	}
}

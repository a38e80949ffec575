package state

import (
	"slices"
	"sort"
)

// SeqPair is a position in a consumer's deliveries and in its stream.
type SeqPair struct {
	Consumer uint64 `state:"1"`
	Stream   uint64 `state:"2"`
}

func (p *SeqPair) advance(to SeqPair) {
	*p = SeqPair{max(p.Consumer, to.Consumer), max(p.Stream, to.Stream)}
}

// Pending is a message that was delivered and not acknowledged.
type Pending struct {
	Seq         uint64 `state:"1"`
	ConsumerSeq uint64 `state:"2"`
	Time        int64  `state:"3"` // of the last delivery, in Unix nanoseconds
	Deliveries  uint32 `state:"4"` // at least 1
	Exhausted   bool   `state:"5"` // max_deliver is reached
}

// Position is how far a consumer has come. A message counts as acknowledged if its sequence is at most
// Delivered.Stream and it is not pending.
type Position struct {
	Delivered          SeqPair   `state:"1"`
	AckFloor           SeqPair   `state:"2"`
	LastPerSubjectUpTo uint64    `state:"3"` // see CursorOptions
	Pending            []Pending `state:"4"` // sorted by Seq; may name messages that have been removed
}

// Progress is a change to a Position. Its fields take effect in order.
type Progress struct {
	Reset     bool // forgets all pending messages and lets the positions go back
	Delivered SeqPair
	AckFloor  SeqPair
	Sent      []Pending // added or replaced
	Acked     []uint64  // a work queue with explicit acknowledgements removes only these
	AckedUpTo uint64
}

func putPair(b []byte, p SeqPair) []byte { return putUints(b, p.Consumer, p.Stream) }

func (d *decoder) pair() SeqPair { return SeqPair{d.uint(), d.uint()} }

func putPending(b []byte, list []Pending) []byte {
	b = putLen(b, len(list))
	var prev Pending
	for _, p := range list {
		b = putInt(putInt(b, int64(p.Seq-prev.Seq)), int64(p.ConsumerSeq-prev.ConsumerSeq))
		b = putBool(putUints(putInt(b, p.Time-prev.Time), uint64(p.Deliveries)), p.Exhausted)
		prev = p
	}
	return b
}

func (d *decoder) pending(dst []Pending) []Pending {
	var p Pending
	for range d.len() {
		p.Seq += uint64(d.int())
		p.ConsumerSeq += uint64(d.int())
		p.Time += d.int()
		p.Deliveries, p.Exhausted = max(uint32(d.uint()), 1), d.bool()
		dst = append(dst, p)
	}
	return dst
}

// pendingList is a sorted list in which a removal leaves a hole. The first item is never a hole.
type pendingList struct {
	items []Pending
	holes int
}

func isHole(p Pending) bool { return p.Deliveries == 0 }

func (l *pendingList) search(seq uint64) (int, bool) {
	i, n := 0, len(l.items)
	if n == 0 || seq > l.items[n-1].Seq {
		return n, false
	}
	if seq > l.items[0].Seq {
		i = sort.Search(n, func(i int) bool { return l.items[i].Seq >= seq })
	}
	return i, l.items[i].Seq == seq
}

func (l *pendingList) has(seq uint64) bool {
	i, ok := l.search(seq)
	return ok && !isHole(l.items[i])
}

func (l *pendingList) put(p Pending) {
	i, ok := l.search(p.Seq)
	if !ok {
		l.items = slices.Insert(l.items, i, p)
		return
	}
	if isHole(l.items[i]) {
		l.holes--
	}
	l.items[i] = p
}

func (l *pendingList) remove(seq uint64) {
	i, ok := l.search(seq)
	if !ok || isHole(l.items[i]) {
		return
	}
	l.items[i].Deliveries = 0
	for l.holes++; len(l.items) > 0 && isHole(l.items[0]); l.holes-- {
		l.items = l.items[1:]
	}
	if len(l.items) == 0 {
		l.items = nil
	} else if l.holes > len(l.items)/2 {
		l.items, l.holes = slices.DeleteFunc(l.items, isHole), 0
	}
}

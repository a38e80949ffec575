package state

import (
	"slices"
	"sync/atomic"
)

// Waker is notified when a cursor has news.
type Waker interface{ Wake() }

// CursorOptions describes a cursor.
type CursorOptions struct {
	Filters []string // empty for all subjects
	Start   uint64   // first sequence to read

	// Up to this sequence, the cursor reads only the last message of each subject.
	LastPerSubjectUpTo uint64

	// Waker, if not nil, is woken by a new message, and again only after the next Read or Pending. It is also
	// woken when Lost becomes true, by a purge, and when the stream is deleted.
	Waker Waker
}

// Cursor reads the matching messages of a stream in order. Apply keeps its count of unread messages exact.
// Cursors are local: they do not affect the replicated state.
type Cursor struct {
	stream  *Stream
	filter  filter
	waker   Waker
	next    uint64
	pending uint64
	upTo    uint64
	initial []uint64 // the sequences to read up to upTo
	watched atomic.Uint64
	lost    atomic.Bool
	armed   bool // the next message wakes
}

// NewCursor returns a cursor, which the caller must close.
func (st *Stream) NewCursor(o CursorOptions) (_ *Cursor, err error) {
	defer catch(&err)
	c := &Cursor{stream: st, filter: newFilter(o.Filters), waker: o.Waker, next: max(o.Start, 1), armed: true}
	if upTo := min(o.LastPerSubjectUpTo, st.last); upTo >= c.next && st.msgs > uint64(len(st.subjects.ids)) {
		c.upTo = upTo
		c.initial, err = st.LastSeqs(o.Filters, upTo)
		must(err)
	}
	c.pending = uint64(len(c.initialFrom(c.next))) + st.count(c.filter, max(c.next, c.upTo+1), st.last)
	st.cursors.add(c, c.filter)
	return c, nil
}

// Close detaches the cursor from its stream.
func (c *Cursor) Close() {
	c.stream.cursors.remove(c)
	c.pending, c.initial = 0, nil
}

func (c *Cursor) initialFrom(seq uint64) []uint64 {
	i, _ := slices.BinarySearch(c.initial, seq)
	return c.initial[i:]
}

// Pending returns the number of unread messages.
func (c *Cursor) Pending() uint64 {
	c.armed = true
	return c.pending
}

// Read replaces the contents of b with the next messages and moves past them. Call [Load] next.
func (c *Cursor) Read(b *Batch, maxMsgs, maxBytes int) (err error) {
	defer catch(&err)
	b.reset()
	c.armed = true
	if c.next > c.upTo {
		c.initial, c.upTo = nil, 0
	}
	st, q, more := c.stream, quota{maxMsgs: maxMsgs, maxBytes: maxBytes}, c.pending > 0
	take := func(m ref) bool { return q.take(b, st, m) && uint64(len(b.Msgs)) < c.pending }
	for seqs := c.initialFrom(c.next); more && len(seqs) > 0; seqs = seqs[1:] {
		if m, ok := st.find(seqs[0]); ok {
			more = take(m)
		}
	}
	if more {
		st.scan(c.filter, max(c.next, c.upTo+1), st.last, take)
	}
	if n := len(b.Msgs); n > 0 {
		c.next = b.Msgs[n-1].Seq + 1
		c.pending -= uint64(n)
	}
	return nil
}

// Seek sets the next sequence to read. LastPerSubjectUpTo no longer applies once a Read has started beyond it.
func (c *Cursor) Seek(seq uint64) (err error) {
	defer catch(&err)
	seq = max(seq, 1)
	from, to := min(seq, c.next), max(seq, c.next)-1
	n := c.stream.count(c.filter, max(from, c.upTo+1), to)
	for seqs := c.initialFrom(from); len(seqs) > 0 && seqs[0] <= to; seqs = seqs[1:] {
		if _, ok := c.stream.find(seqs[0]); ok {
			n++
		}
	}
	if seq > c.next {
		n = -n
	}
	c.next, c.pending = seq, c.pending+n
	return nil
}

// Watch sets the lowest sequence that Lost reports on, or 0 for none. It is safe for concurrent use.
func (c *Cursor) Watch(seq uint64) { c.watched.Store(seq) }

// Lost reports whether, since the last call, a watched message that was already read may have been removed by
// anything but an acknowledgement. It is safe for concurrent use.
func (c *Cursor) Lost() bool { return c.lost.Load() && c.lost.Swap(false) }

func (c *Cursor) wake() {
	if c.armed = false; c.waker != nil {
		out := c.stream.state.out
		out.Woken = append(out.Woken, c.waker)
	}
}

func (st *Stream) wakeAll() {
	for _, e := range st.cursors.entries {
		e.value.wake()
	}
}

// stored counts a new matching message.
func (c *Cursor) stored(seq uint64) {
	if seq < c.next {
		return
	}
	if c.pending++; c.pending == 1 {
		c.next = seq // saves the scan over other subjects
	}
	if c.armed {
		c.wake()
	}
}

// removed accounts for the removal of a matching message.
func (c *Cursor) removed(seq uint64, why cause) {
	if seq >= c.next {
		if _, listed := slices.BinarySearch(c.initial, seq); listed || seq > c.upTo {
			c.pending--
		}
	} else if why != acknowledged {
		c.lose(seq)
	}
}

func (c *Cursor) lose(seq uint64) {
	if w := c.watched.Load(); w != 0 && seq >= w && !c.lost.Swap(true) {
		c.wake()
	}
}

package streams

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams/api"
	"shoal/streams/state"
)

const (
	maxDraftSize = 1 << 20 // a draft of this size takes no further record
	maxRoundSize = 4 << 20
	waiterSize   = 40

	lazyDelay   = 10 * time.Millisecond // for records that nobody waits for
	frugalDelay = time.Second           // replaces lazyDelay on a full disk, where each write uses up a page
)

// class ranks records by how long they are admitted while the disk fills up.
type class uint8

const (
	growing    class = iota // adds messages
	ordinary                // small
	deferrable              // as ordinary, but kept for later instead of dropped
	freeing                 // may free much space
	noEffect                // only carries a result, and needs no write
)

// draft is an entry under construction.
type draft struct {
	entry   []byte
	waiters []waiter // one for each record
	replies []byte
	effect  bool // some record needs a write
	shared  bool // the log keeps the buffer of entry, so it must not be reused
}

// waiter says who gets the result of a record.
type waiter struct {
	stream    *Stream
	publisher *Publisher
	extra     *extra
	end       uint32 // of the record in draft.entry
	replyEnd  uint32 // of the reply in draft.replies
	class     class
}

// extra holds the parts of a waiter that a plain publish does not need. It is immutable.
type extra struct {
	done   func(Result)
	err    *api.Error
	batch  string
	staged bool
}

func (d *draft) size() int { return len(d.entry) + len(d.replies) + waiterSize*len(d.waiters) }

// add registers w for the record that was just appended to the entry.
func (d *draft) add(w waiter, reply []byte) {
	d.replies = append(d.replies, reply...)
	w.end, w.replyEnd = uint32(len(d.entry)), uint32(len(d.replies))
	d.waiters = append(d.waiters, w)
	d.effect = d.effect || w.class != noEffect
}

// finish returns the entry for the log, which keeps it. A large buffer that is nearly full is handed over, because
// the disk would be idle during a copy. Other entries are copied, so that the log keeps little unused capacity.
func (d *draft) finish() []byte {
	if n := len(d.entry); n >= maxDraftSize/2 && cap(d.entry)-n <= n/4 {
		d.shared = true
		return slices.Clip(d.entry)
	}
	return slices.Clone(d.entry)
}

// refuse replaces the records below the class least with errors, and adds the deferrable ones to deferred.
func (d *draft) refuse(least class, err *api.Error, deferred *draft) {
	old, start := d.entry, uint32(state.EntryHeaderSize)
	d.entry, d.effect = state.NewEntry(nil), false
	for i := range d.waiters {
		w := &d.waiters[i]
		record := old[start:w.end]
		start = w.end
		if w.class >= least {
			d.entry = append(d.entry, record...)
		} else {
			if w.class == deferrable {
				deferred.entry = append(deferred.entry, record...)
				deferred.add(waiter{class: deferrable}, nil)
			}
			refused := &extra{err: err}
			if w.extra != nil {
				refused.done = w.extra.done
			}
			d.entry, w.class, w.extra = state.AppendNothing(d.entry), noEffect, refused
		}
		w.end, d.effect = uint32(len(d.entry)), d.effect || w.class != noEffect
	}
}

// queue collects the proposals of a replica while its goroutine is busy.
type queue struct {
	limit     int
	ready     chan struct{}
	lazy      *time.Timer
	frugal    atomic.Bool
	unflushed atomic.Bool // a publish was added since the last flush
	pool      sync.Pool
	epoch     atomic.Uint64 // of the handles that may propose; 0 refuses all. It is set under mu.

	mu      sync.Mutex // guards the fields below; never held during I/O
	drafts  []*draft
	size    int // of all drafts except the last
	lazySet bool
	closed  bool
}

func newQueue(limit int) *queue {
	q := &queue{limit: limit, ready: make(chan struct{}, 1), lazy: time.NewTimer(time.Hour)}
	q.lazy.Stop()
	q.pool.New = func() any { return new(draft) }
	return q
}

func (q *queue) newDraft() *draft {
	d := q.pool.Get().(*draft)
	if d.shared { // The next entry is probably large too. Its last record exceeds the limit.
		d.entry, d.shared = make([]byte, 0, maxDraftSize+maxDraftSize/32), false
	}
	d.entry = state.NewEntry(d.entry)
	return d
}

func (q *queue) recycle(d *draft) {
	clear(d.waiters)
	if d.shared {
		d.entry = nil
	}
	*d = draft{entry: d.entry, shared: d.shared, waiters: d.waiters[:0], replies: d.replies[:0]}
	q.pool.Put(d)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (q *queue) wake() { signal(q.ready) }

// admits reports whether s may propose. A nil s stands for the replica itself.
func (q *queue) admits(s *Stream) bool {
	epoch := q.epoch.Load()
	return epoch != 0 && (s == nil || s.epoch == epoch)
}

func (q *queue) setEpoch(epoch uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.epoch.Store(epoch)
}

// open returns the draft for the next record. The caller holds mu.
func (q *queue) open() *draft {
	if n := len(q.drafts); n > 0 {
		d := q.drafts[n-1]
		if d.size() < min(maxDraftSize, q.limit) {
			return d
		}
		q.size += d.size()
		q.wake()
	}
	q.drafts = append(q.drafts, q.newDraft())
	return q.drafts[len(q.drafts)-1]
}

// publish adds a record unless the queue is full. It leaves waking the replica to flush.
func (q *queue) publish(w waiter, reply []byte, record func([]byte) []byte) *api.Error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || !q.admits(w.stream) {
		return api.CodeUnavailable.Err()
	}
	d := q.open()
	if q.size >= q.limit {
		return api.CodeTooManyRequests.Err()
	}
	d.entry = record(d.entry)
	d.add(w, reply)
	if !q.unflushed.Load() {
		q.unflushed.Store(true)
	}
	return nil
}

func (q *queue) flush() {
	if q.unflushed.Load() && q.unflushed.Swap(false) {
		q.wake()
	}
}

// add adds a record regardless of the limit. It returns false if the queue is closed or does not admit the stream.
func (q *queue) add(w waiter, urgent bool, record func([]byte) []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || !q.admits(w.stream) {
		return false
	}
	d := q.open()
	d.entry = record(d.entry)
	d.add(w, nil)
	switch {
	case urgent:
		q.wake()
	case q.lazySet:
	case q.frugal.Load():
		q.lazySet = true
		q.lazy.Reset(frugalDelay)
	default:
		q.lazySet = true
		q.lazy.Reset(lazyDelay)
	}
	return true
}

// take appends the drafts for one round to dst. It reports whether they are the last ones of a closed queue.
func (q *queue) take(dst []*draft) (_ []*draft, last bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, size := 0, 0
	for ; n < len(q.drafts) && size < maxRoundSize; n++ {
		size += q.drafts[n].size()
	}
	dst = append(dst, q.drafts[:n]...)
	q.drafts, q.size = slices.Delete(q.drafts, 0, n), max(0, q.size-size)
	if q.lazySet {
		q.lazySet = false
		q.lazy.Stop()
	}
	if len(q.drafts) > 0 {
		q.wake()
	}
	return dst, q.closed && len(q.drafts) == 0
}

func (q *queue) queued() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if n := len(q.drafts); n > 0 {
		return q.size + q.drafts[n-1].size()
	}
	return 0
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.wake()
}

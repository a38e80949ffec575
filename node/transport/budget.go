package transport

import "sync/atomic"

// piece is a part of a chunk that is to be written.
type piece struct {
	data  []byte
	chunk *chunk
}

// chunk is memory that holds bytes for one or more connections. It counts against the budget of the
// node until the last of them has written its part.
type chunk struct {
	budget *pendingBudget
	pool   *bufferPool
	buf    *buffer
	refs   atomic.Int32
}

// pendingBudget is the memory that waits for all connections of a node.
type pendingBudget struct {
	limit  atomic.Int64
	bytes  atomic.Int64 // of memory, counted once if several connections share it
	queued atomic.Int64 // the bytes in all queues together
	queues atomic.Int64 // connections with something in their queue
}

// exceeded reports whether the budget is used up and a connection with n bytes in its queue is one
// of those with the most.
func (b *pendingBudget) exceeded(n int) bool {
	return b.bytes.Load() > b.limit.Load() && int64(n)*b.queues.Load() >= b.queued.Load()
}

// short reports whether n bytes in the queue of a connection are more than half of what is left of the budget. So one
// connection gets along with a third of it, many with most of it, and there is always room for what publishers send
// before they are slowed down.
func (b *pendingBudget) short(n int) bool {
	return int64(n) > (b.limit.Load()-b.bytes.Load())/2
}

// overdrawn reports whether a good deal more waits than the budget has.
func (b *pendingBudget) overdrawn() bool {
	limit := b.limit.Load()
	return b.bytes.Load() > limit+limit/8
}

// resized notes that the queue of a connection went from one length in bytes to another.
func (b *pendingBudget) resized(from, to int) {
	b.queued.Add(int64(to - from))
	switch {
	case from == 0 && to > 0:
		b.queues.Add(1)
	case from > 0 && to == 0:
		b.queues.Add(-1)
	}
}

func (c *Conn) newChunk(n int) *chunk {
	k := &chunk{budget: &c.engine.budget, pool: &c.engine.buffers, buf: c.engine.buffers.getTight(n)}
	k.refs.Store(1)
	k.budget.bytes.Add(int64(len(k.buf.data)))
	return k
}

func (k *chunk) release() {
	if k.refs.Add(-1) == 0 {
		k.budget.bytes.Add(-int64(len(k.buf.data)))
		k.pool.put(k.buf)
	}
}

func releaseAll(pieces []piece) {
	for _, p := range pieces {
		p.chunk.release()
	}
}

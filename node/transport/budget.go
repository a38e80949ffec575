package transport

import "sync/atomic"

// piece is the part of a chunk that one connection still has to write.
type piece struct {
	data  []byte
	chunk *chunk
}

// chunk holds queued bytes for one or more connections. It counts against the budget until the last
// connection has written its piece.
type chunk struct {
	budget *pendingBudget
	pool   *bufferPool
	buf    *block
	refs   atomic.Int32
}

// pendingBudget tracks the memory in the queues of all connections.
type pendingBudget struct {
	limit  atomic.Int64
	bytes  atomic.Int64 // allocated memory; a shared chunk counts once
	queued atomic.Int64 // sum of all backlogs
	queues atomic.Int64 // number of non-empty queues
}

// isExceeded reports whether the budget is used up and a backlog of n bytes is at least the average.
func (b *pendingBudget) isExceeded(n int) bool {
	return b.bytes.Load() > b.limit.Load() && int64(n)*b.queues.Load() >= b.queued.Load()
}

// isLow reports whether a backlog of n bytes exceeds half of the remaining budget. So one connection can use
// a third of the budget, and many can use most of it. The remainder absorbs the bytes that publishers send
// before they are slowed down.
func (b *pendingBudget) isLow(n int) bool {
	return int64(n) > (b.limit.Load()-b.bytes.Load())/2
}

// isOverdrawn reports whether the budget is exceeded by more than an eighth.
func (b *pendingBudget) isOverdrawn() bool {
	limit := b.limit.Load()
	return b.bytes.Load() > limit+limit/8
}

// recordResize records a change in the backlog of one connection.
func (b *pendingBudget) recordResize(from, to int) {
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

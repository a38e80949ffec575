package transport

// queue is the backlog of one connection. Its methods keep the budget up to date, and need the outbound lock.
type queue struct {
	pieces []piece
	size   int // bytes in pieces
}

// merge appends a small b to the last piece of the queue, and reports whether it fitted.
func (q *queue) merge(budget *pendingBudget, b []byte) bool {
	if len(b) > smallWrite || len(q.pieces) == 0 {
		return false
	}
	last := &q.pieces[len(q.pieces)-1]
	if cap(last.data)-len(last.data) < len(b) {
		return false
	}
	last.data = append(last.data, b...)
	q.resize(budget, len(b))
	return true
}

func (q *queue) resize(budget *pendingBudget, by int) {
	budget.recordResize(q.size, q.size+by)
	q.size += by
}

// push adds p to the queue, at the front if it is the rest of an unfinished write.
func (q *queue) push(budget *pendingBudget, p piece, front bool) {
	q.resize(budget, len(p.data))
	q.pieces = append(q.pieces, p)
	if front {
		copy(q.pieces[1:], q.pieces)
		q.pieces[0] = p
	}
}

// take removes pieces of up to n bytes in total from the front of the queue. It always takes the first piece.
func (q *queue) take(budget *pendingBudget, n int) (taken []piece) {
	size, i := 0, 0
	for i < len(q.pieces) && (i == 0 || size+len(q.pieces[i].data) <= n) {
		size += len(q.pieces[i].data)
		i++
	}
	taken = q.pieces[:i:i]
	q.pieces = q.pieces[i:]
	if len(q.pieces) == 0 {
		q.pieces = nil
	}
	q.resize(budget, -size)
	return taken
}

// keep copies b.Data[from:] so that it outlives the batch. A large or shared buffer is copied once for all
// its receivers.
func (c *Conn) keep(b *Buffer, from int, shared bool) piece {
	if len(b.Data) <= smallWrite && !shared || b.Private {
		// The chunk is not shared, so later writes can be merged into it.
		rest := b.Data[from:]
		k := c.newChunk(len(rest))
		return piece{k.buf.data[:copy(k.buf.data, rest)], k}
	}
	if b.kept == nil {
		b.kept = c.newChunk(len(b.Data))
		copy(b.kept.buf.data, b.Data)
	}
	b.kept.refs.Add(1)
	return piece{b.kept.buf.data[from:len(b.Data):len(b.Data)], b.kept}
}

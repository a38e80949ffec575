package transport

import (
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// smallWrite is the number of bytes up to which waiting bytes are gathered in one chunk.
	smallWrite = 4 << 10
	// maxCombined is the number of times that a reader writes what others have queued meanwhile,
	// before it hands the rest to a goroutine and goes on with its own connection.
	maxCombined = 4
	// maxDrainWrite is the number of bytes that one write with a deadline covers.
	maxDrainWrite = 1 << 20
)

// outbound is what waits to be written to one connection. At any time at most one goroutine writes
// to the socket: the one that set writing. Whoever comes meanwhile queues its bytes and leaves.
// While nobody is writing, the queue is empty.
type outbound struct {
	mu       sync.Mutex // guards everything below; a leaf, never held while taking another lock
	queue    []piece
	size     int // bytes in queue
	writing  bool
	blocking bool          // drain is the writer and has set a write deadline
	stopping bool          // the writer stops early and leaves the queue to Detach
	closed   bool          // nothing is accepted any more, what waits is still written
	cut      bool          // what waits is not even written
	drained  chan struct{} // closed when nothing waits any more; nil unless flush waits for it

	from uint64 // the connection that sent something last
	at   int64  // when messages were sent last, in Unix nanoseconds

	msgs, bytes uint64 // messages sent and their payload bytes, for statistics
}

// Send writes the bytes of s to the connection, or queues them if somebody else is writing or the
// socket is full. It never blocks, and returns the number of bytes that wait.
func (c *Conn) Send(s *Buffer) (waiting int) {
	if c.sink != nil {
		return c.sendToSink(s)
	}
	o := &c.out
	b := s.Data
	if !c.accept(s) {
		return 0
	}
	if o.writing {
		return c.enqueue(s, false)
	}
	o.writing = true
	o.mu.Unlock()

	n, err := c.sock.tryWrite(b)
	if err != nil {
		c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
		return 0
	}

	o.mu.Lock()
	if n == len(b) && !c.sock.behind() {
		c.combine()
		return 0
	}
	if n < len(b) && !o.cut {
		o.push(&c.engine.budget, c.keep(s, n, false), true)
	}
	waiting = o.size
	c.startDrain()
	c.checkPending(waiting)
	return waiting
}

// offer is send for a caller that writes later: it queues the bytes, which go to many or not, and
// reports whether the caller has to write the queue, by combine.
func (c *Conn) offer(s *Buffer, many bool) (waiting int, mine bool) {
	o := &c.out
	if !c.accept(s) {
		return 0, false
	}
	mine = !o.writing
	o.writing = true
	return c.enqueue(s, many), mine
}

// accept counts s as sent and takes the lock, unless there is nothing to send or it is refused.
func (c *Conn) accept(s *Buffer) bool {
	if len(s.Data) == 0 {
		return false
	}
	if c.engine.Tracing() {
		c.owner.Sending(s.Data)
	}
	o := &c.out
	o.mu.Lock()
	if o.closed || c.drops(s) {
		o.mu.Unlock()
		return false
	}
	o.at = max(o.at, s.at)
	o.msgs += s.msgs
	o.bytes += s.bytes
	return true
}

// SendLine is send for a few bytes that belong to no message.
func (c *Conn) SendLine(b []byte) {
	c.Send(&Buffer{Data: b, lines: true})
}

// enqueue adds s, which goes to many or not, to the queue, releases the lock, and returns the number
// of bytes that wait.
func (c *Conn) enqueue(s *Buffer, many bool) int {
	o := &c.out
	if !o.gather(&c.engine.budget, s.Data) {
		o.push(&c.engine.budget, c.keep(s, 0, many), false)
	}
	size := o.size
	o.mu.Unlock()
	c.checkPending(size)
	return size
}

// drops reports whether messages are dropped rather than queued, because publishers are not to be
// paused for this connection. The caller holds the lock.
func (c *Conn) drops(s *Buffer) bool {
	l := c.limits.Load()
	if l.DropAbove > 0 {
		return c.out.size > l.DropAbove
	}
	return l.NoStall && !s.lines && c.isCongested(c.out.size)
}

// waiting returns the number of bytes that wait.
func (o *outbound) waiting() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.size
}

// checkPending cuts the connection as a slow consumer if its backlog is too large. It cuts others if all
// backlogs together exceed the budget.
func (c *Conn) checkPending(size int) {
	l := c.limits.Load()
	if l.DropAbove > 0 {
		return
	}
	switch exceeded := c.engine.budget.exceeded(size); {
	case size > l.MaxPending && (exceeded || !l.Patient):
		c.cutSlow(ReasonSlowPending, size, fmt.Errorf("%d bytes waiting", size))
	case exceeded && !l.Patient:
		c.engine.relieve(c, size)
	}
}

// gather appends a few bytes to the last piece of the queue, if there is room behind it.
func (o *outbound) gather(budget *pendingBudget, b []byte) bool {
	if len(b) > smallWrite || len(o.queue) == 0 {
		return false
	}
	last := &o.queue[len(o.queue)-1]
	if cap(last.data)-len(last.data) < len(b) {
		return false
	}
	last.data = append(last.data, b...)
	o.resize(budget, len(b))
	return true
}

// keep copies s so that what follows the first bytes outlives the batch. A large copy, or one that
// many need, is made once for all connections that get the same bytes.
func (c *Conn) keep(s *Buffer, from int, many bool) piece {
	if len(s.Data) <= smallWrite && !many || s.Private {
		// The chunk is this connection's own, so later bytes may be gathered behind these.
		rest := s.Data[from:]
		k := c.newChunk(len(rest))
		return piece{k.buf.data[:copy(k.buf.data, rest)], k}
	}
	if s.kept == nil {
		s.kept = c.newChunk(len(s.Data))
		copy(s.kept.buf.data, s.Data)
	}
	s.kept.refs.Add(1)
	return piece{s.kept.buf.data[from:len(s.Data):len(s.Data)], s.kept}
}

func (o *outbound) resize(budget *pendingBudget, by int) {
	budget.resized(o.size, o.size+by)
	o.size += by
}

// push adds p to the queue, at the front if it is the rest of an unfinished write.
func (o *outbound) push(budget *pendingBudget, p piece, front bool) {
	o.resize(budget, len(p.data))
	o.queue = append(o.queue, p)
	if front {
		copy(o.queue[1:], o.queue)
		o.queue[0] = p
	}
}

// take removes pieces of up to n bytes together from the front of the queue, at least one.
func (o *outbound) take(budget *pendingBudget, n int) (taken []piece) {
	size, i := 0, 0
	for i < len(o.queue) && (i == 0 || size+len(o.queue[i].data) <= n) {
		size += len(o.queue[i].data)
		i++
	}
	taken = o.queue[:i:i]
	o.queue = o.queue[i:]
	if len(o.queue) == 0 {
		o.queue = nil
	}
	o.resize(budget, -size)
	return taken
}

// combine writes what others have queued while this goroutine was writing, and releases the lock
// that the caller holds. It stops after a few rounds: the connections that keep this one busy must
// not keep the reader from its own.
func (c *Conn) combine() {
	o := &c.out
	for round := 0; len(o.queue) > 0; round++ {
		if round == maxCombined {
			c.startDrain()
			return
		}
		pieces := o.take(&c.engine.budget, maxDrainWrite)
		o.mu.Unlock()
		for i, p := range pieces {
			n, err := c.sock.tryWrite(p.data)
			if err == nil && n == len(p.data) && !c.sock.behind() {
				p.chunk.release()
				continue
			}
			if err != nil {
				releaseAll(pieces[i:])
				c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
				return
			}
			pieces[i].data = p.data[n:]
			o.mu.Lock()
			o.unread(&c.engine.budget, pieces[i:])
			c.startDrain()
			return
		}
		o.mu.Lock()
	}
	o.writing = false
	o.signalDrained()
	o.mu.Unlock()
}

// unread puts pieces that could not be written back to the front of the queue.
func (o *outbound) unread(budget *pendingBudget, pieces []piece) {
	if o.cut {
		releaseAll(pieces)
		return
	}
	for _, p := range pieces {
		o.resize(budget, len(p.data))
	}
	o.queue = append(append([]piece(nil), pieces...), o.queue...)
}

// startDrain starts the goroutine that writes the queue, and releases the lock that the caller
// holds. The caller has set writing and leaves it to that goroutine.
func (c *Conn) startDrain() {
	c.out.mu.Unlock()
	c.engine.Goroutines.Go(c.drain)
}

// drain writes the queue until it is empty. It is the only place that waits for a slow receiver.
func (c *Conn) drain() {
	o := &c.out
	budget := &c.engine.budget
	for {
		o.mu.Lock()
		if (len(o.queue) == 0 || o.stopping) && !c.sock.behind() {
			if c.sock.canPoll || c.sock.frames != nil {
				// A deadline that passes later would spoil the next direct write.
				c.sock.nc.SetWriteDeadline(time.Time{})
			}
			o.writing, o.blocking = false, false
			o.signalDrained()
			o.mu.Unlock()
			return
		}
		pieces := o.take(budget, maxDrainWrite)
		o.mu.Unlock()

		vector := make(net.Buffers, len(pieces))
		total := 0
		for i, p := range pieces {
			vector[i] = p.data
			total += len(p.data)
		}
		n, err := c.writeInSteps(vector, total)
		if isTimeout(err) && c.requeueIfStopping(pieces, n) {
			continue
		}
		releaseAll(pieces)
		if err != nil {
			if isTimeout(err) {
				c.cutSlow(ReasonSlowWrite, total+o.waiting(), fmt.Errorf("%d bytes not written within %v", min(total, maxDrainWrite), c.writeDeadline()))
			} else {
				c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
			}
			return
		}
	}
}

// writeInSteps writes pieces of so many bytes together. A single one that is larger than a write with a deadline covers is
// written in parts, so that a slow path has time for it.
func (c *Conn) writeInSteps(pieces net.Buffers, total int) (written int, err error) {
	for c.renewWriteDeadline() {
		if len(pieces) > 1 || total <= maxDrainWrite {
			n, err := c.sock.write(pieces)
			return written + n, err
		}
		rest := pieces[0][maxDrainWrite:]
		n, err := c.sock.write(net.Buffers{pieces[0][:maxDrainWrite]})
		if written += n; err != nil {
			return written, err
		}
		pieces, total = net.Buffers{rest}, len(rest)
	}
	return written, os.ErrDeadlineExceeded
}

// signalDrained tells flush that nothing is waiting any more.
func (o *outbound) signalDrained() {
	if o.drained != nil {
		close(o.drained)
		o.drained = nil
	}
}

// flush refuses further bytes and waits until those that wait are written, but no longer than
// timeout. It reports whether they were.
func (c *Conn) flush(timeout time.Duration) bool {
	o := &c.out
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	if !c.settle(timeout) {
		return false
	}
	o.mu.Unlock()
	return true
}

// settle waits until nothing waits to be written any more, but no longer than timeout. It reports
// whether that was so, and holds the lock then. Only the reader may call it.
func (c *Conn) settle(timeout time.Duration) bool {
	o := &c.out
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	o.mu.Lock()
	for o.writing && !o.cut {
		drained := make(chan struct{})
		o.drained = drained
		o.mu.Unlock()
		select {
		case <-drained:
		case <-timer.C:
			return false
		}
		o.mu.Lock()
	}
	return true
}

// discard refuses further bytes and forgets those that wait.
func (o *outbound) discard(budget *pendingBudget) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.cut = true, true
	o.signalDrained()
	releaseAll(o.take(budget, o.size))
}

// isCongested reports whether a backlog of this size slows publishers down. Without that, the connection
// would be cut before it had the time to read.
func (c *Conn) isCongested(pending int) bool {
	return pending > 0 && (pending > c.limits.Load().MaxPending/4*3 || c.engine.budget.short(pending))
}

// sendToSink passes s to the sink and returns the sink's backlog. The lock keeps two senders apart.
func (c *Conn) sendToSink(s *Buffer) int {
	if !c.accept(s) {
		return 0
	}
	defer c.out.mu.Unlock()
	c.sink.Take(s.Data)
	return c.sink.Pending()
}

// describe fills in the part of a state that is about sending.
func (o *outbound) describe(s *State) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s.Pending, s.LastSent, s.OutMsgs, s.OutBytes = o.size, o.at, o.msgs, o.bytes
}

// renewWriteDeadline sets the deadline of a blocking write. It reports false if stopWriter interrupts the write.
func (c *Conn) renewWriteDeadline() bool {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.blocking = true
	c.sock.nc.SetWriteDeadline(time.Now().Add(c.writeDeadline()))
	return !o.stopping || !c.sock.isPlain()
}

// requeueIfStopping reports whether stopWriter interrupted a write, and if so queues the unwritten bytes again.
func (c *Conn) requeueIfStopping(pieces []piece, written int) bool {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.stopping || !c.sock.isPlain() {
		return false
	}
	for i, p := range pieces {
		n := min(written, len(p.data))
		pieces[i].data, written = p.data[n:], written-n
	}
	o.unread(&c.engine.budget, pieces)
	return true
}

// stopWriter refuses further bytes, stops the writer, marks the connection as detached and returns the unwritten bytes.
func (c *Conn) stopWriter() (unsent []byte, err error) {
	o := &c.out
	o.mu.Lock()
	o.closed, o.stopping = true, true
	if o.blocking && c.sock.isPlain() { // any other writer would take the deadline for a write error
		c.sock.nc.SetWriteDeadline(time.Unix(1, 0))
	}
	o.mu.Unlock()
	if timeout := c.writeDeadline(); !c.settle(timeout) {
		return nil, fmt.Errorf("transport: cannot detach: a write did not finish within %v", timeout)
	}
	defer o.mu.Unlock()
	if o.cut {
		return nil, c.closedError()
	}
	c.detached.Store(true)
	unsent = slices.Grow(unsent, o.size)
	for _, p := range o.queue {
		unsent = append(unsent, p.data...)
	}
	return unsent, nil
}

// resumeWriter queues the unsent bytes of s and starts to write them. The limits apply from the next send.
func (c *Conn) resumeWriter(s *State) {
	o := &c.out
	o.mu.Lock()
	o.at, o.msgs, o.bytes = s.LastSent, s.OutMsgs, s.OutBytes
	for part := range slices.Chunk(s.Unsent, maxDrainWrite) {
		o.push(&c.engine.budget, c.keep(&Buffer{Data: part, Private: true}, 0, false), false)
	}
	if o.writing = o.size > 0; o.writing {
		c.startDrain()
		return
	}
	o.mu.Unlock()
}

// writeStatus reports whether the connection was cut, and whether it is compressed.
func (c *Conn) writeStatus() (cut, compressed bool) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.cut, c.sock.codec != nil
}

package transport

import (
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// smallWrite is the size up to which queued writes are merged into one chunk.
	smallWrite = 4 << 10
	// maxCombined limits the rounds in which a reader writes bytes that other senders have queued. Then it
	// leaves the rest to a new goroutine and returns to its own connection.
	maxCombined = 4
	// maxDrainWrite is the number of bytes that one write deadline covers.
	maxDrainWrite = 1 << 20
)

// outbound is the write queue of a connection. Only the goroutine that set writing, the writer, writes to the
// socket. Other senders queue their bytes and return. Without a writer the queue is empty.
type outbound struct {
	mu sync.Mutex // guards everything below; a leaf, never held while taking another lock
	queue
	writing  bool
	blocking bool          // drain is the writer and has set a write deadline
	stopping bool          // HoldWriting has interrupted the writer
	holding  bool          // the writer passes its role to HoldWriting
	held     bool          // HoldWriting is the writer
	closed   bool          // new bytes are refused; the queue is still written
	cut      bool          // the queue is dropped too
	drained  chan struct{} // closed when the writer finishes; nil unless lockWhenIdle waits

	lastSender uint64 // ID of the last sender
	lastSent   int64  // time of the last message, in Unix nanoseconds

	msgs, bytes uint64 // messages sent and their payload bytes, for statistics
}

// Send writes b to the connection, or queues it if another goroutine is writing or the socket is full. It
// never blocks, and returns the backlog in bytes.
func (c *Conn) Send(b *Buffer) (backlog int) {
	if c.sink != nil {
		return c.sendToSink(b)
	}
	o := &c.out
	data := b.Data
	if !c.accept(b) {
		return 0
	}
	if o.writing {
		return c.enqueue(b, false)
	}
	o.writing = true
	o.mu.Unlock()

	n, err := c.sock.tryWrite(data)
	if err != nil {
		c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
		return 0
	}

	o.mu.Lock()
	if n == len(data) && !c.sock.hasUnsent() {
		c.combine()
		return 0
	}
	if n < len(data) && !o.cut {
		o.push(&c.engine.budget, c.keep(b, n, false), true)
	}
	backlog = o.size
	c.startDrain()
	c.checkPending(backlog)
	return backlog
}

// sendLater queues b without writing. If isWriter is true, the caller must call writeQueued. shared says that
// many connections receive b.
func (c *Conn) sendLater(b *Buffer, shared bool) (backlog int, isWriter bool) {
	o := &c.out
	if !c.accept(b) {
		return 0, false
	}
	isWriter = !o.writing
	o.writing = true
	return c.enqueue(b, shared), isWriter
}

// accept counts b as sent and returns true with the lock held. It returns false, without the lock, if b is
// empty or refused.
func (c *Conn) accept(b *Buffer) bool {
	if len(b.Data) == 0 {
		return false
	}
	if c.engine.Tracing() {
		c.owner.Sending(b.Data)
	}
	o := &c.out
	o.mu.Lock()
	if o.closed || c.shouldDrop(b) {
		o.mu.Unlock()
		return false
	}
	o.lastSent = max(o.lastSent, b.at)
	o.msgs += b.msgs
	o.bytes += b.bytes
	return true
}

// SendLine is Send for protocol lines that are not messages.
func (c *Conn) SendLine(b []byte) {
	c.Send(&Buffer{Data: b, hasLines: true})
}

// enqueue queues b, releases the lock and returns the backlog. shared says that many connections receive b.
func (c *Conn) enqueue(b *Buffer, shared bool) int {
	o := &c.out
	if !o.merge(&c.engine.budget, b.Data) {
		o.push(&c.engine.budget, c.keep(b, 0, shared), false)
	}
	size := o.size
	o.mu.Unlock()
	c.checkPending(size)
	return size
}

// backlog returns the number of queued bytes.
func (o *outbound) backlog() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.size
}

// writeQueued writes the queue after sendLater has made the caller the writer.
func (c *Conn) writeQueued() {
	c.out.mu.Lock()
	c.combine()
}

// combine writes the bytes that other senders have queued, and releases the lock that the caller holds. It
// stops after a few rounds, so that busy senders cannot keep a reader from its own connection.
func (c *Conn) combine() {
	o := &c.out
	for round := 0; len(o.pieces) > 0 && !o.holding; round++ {
		if round == maxCombined {
			c.startDrain()
			return
		}
		pieces := o.take(&c.engine.budget, maxDrainWrite)
		o.mu.Unlock()
		for i, p := range pieces {
			n, err := c.sock.tryWrite(p.data)
			if err == nil && n == len(p.data) && !c.sock.hasUnsent() {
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
			o.requeue(&c.engine.budget, pieces[i:])
			c.startDrain()
			return
		}
		o.mu.Lock()
	}
	o.endWriting()
	o.mu.Unlock()
}

// requeue returns unwritten pieces to the front of the queue.
func (o *outbound) requeue(budget *pendingBudget, pieces []piece) {
	if o.cut {
		releaseAll(pieces)
		return
	}
	for _, p := range pieces {
		o.resize(budget, len(p.data))
	}
	o.pieces = append(append([]piece(nil), pieces...), o.pieces...)
}

// startDrain releases the lock that the caller holds, and passes the caller's role as writer to a new
// goroutine.
func (c *Conn) startDrain() {
	c.out.mu.Unlock()
	c.engine.Goroutines.Go(c.drain)
}

// drain writes the queue until it is empty or HoldWriting stops it. No other function blocks on a full socket.
func (c *Conn) drain() {
	o := &c.out
	budget := &c.engine.budget
	for {
		o.mu.Lock()
		if (len(o.pieces) == 0 || o.holding) && !c.sock.hasUnsent() {
			if c.sock.canPoll || c.sock.ws != nil {
				// A stale deadline would fail a later direct write.
				c.sock.nc.SetWriteDeadline(time.Time{})
			}
			o.blocking, o.stopping = false, false
			o.endWriting()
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
				c.cutSlow(ReasonSlowWrite, total+o.backlog(), fmt.Errorf("%d bytes not written within %v", min(total, maxDrainWrite), c.writeDeadline()))
			} else {
				c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
			}
			return
		}
	}
}

// writeInSteps writes pieces, which hold total bytes. It splits a piece larger than maxDrainWrite and renews
// the deadline for each part, so that a slow link has enough time. written is counted as in socket.write.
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

// endWriting gives up the role of the writer. The caller holds the lock.
func (o *outbound) endWriting() {
	o.writing, o.held = o.holding, o.holding
	o.signalDrained()
}

// refuse drops all later sends.
func (o *outbound) refuse() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

// signalDrained wakes lockWhenIdle.
func (o *outbound) signalDrained() {
	if o.drained != nil {
		close(o.drained)
		o.drained = nil
	}
}

// flush refuses further bytes, and reports whether the writer finished within timeout.
func (c *Conn) flush(timeout time.Duration) bool {
	o := &c.out
	o.refuse()
	if !c.lockWhenIdle(timeout) {
		return false
	}
	o.mu.Unlock()
	return true
}

// lockWhenIdle waits until the writer has finished or the connection is cut, and returns true with the lock
// held. After timeout it returns false without the lock. Only the reader may call it.
func (c *Conn) lockWhenIdle(timeout time.Duration) bool {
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

// setCodec installs k once the backlog is written. It reports false if that takes longer than flushTimeout.
func (c *Conn) setCodec(k *codec) bool {
	if !c.lockWhenIdle(flushTimeout) {
		return false
	}
	defer c.out.mu.Unlock()
	c.sock.codec = k
	return true
}

// discard refuses further bytes and drops the queue.
func (o *outbound) discard(budget *pendingBudget) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.cut = true, true
	o.signalDrained()
	releaseAll(o.take(budget, o.size))
}

// sendToSink passes b to the sink and returns the sink's backlog. The lock serializes the senders.
func (c *Conn) sendToSink(b *Buffer) int {
	if !c.accept(b) {
		return 0
	}
	defer c.out.mu.Unlock()
	c.sink.Take(b.Data)
	return c.sink.Pending()
}

// describe fills in the send statistics of s.
func (o *outbound) describe(s *State) {
	o.mu.Lock()
	defer o.mu.Unlock()
	s.Pending, s.LastSent, s.OutMsgs, s.OutBytes = o.size, o.lastSent, o.msgs, o.bytes
}

// renewWriteDeadline sets the deadline of a blocking write. It reports false if HoldWriting interrupts the write.
func (c *Conn) renewWriteDeadline() bool {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.blocking = true
	c.sock.nc.SetWriteDeadline(time.Now().Add(c.writeDeadline()))
	o.stopping = o.holding
	return !o.stopping
}

// requeueIfStopping reports whether HoldWriting interrupted a write, and if so queues the unwritten bytes again.
func (c *Conn) requeueIfStopping(pieces []piece, written int) bool {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.stopping {
		return false
	}
	for i, p := range pieces {
		n := min(written, len(p.data))
		pieces[i].data, written = p.data[n:], written-n
	}
	o.requeue(&c.engine.budget, pieces)
	return true
}

// HoldWriting queues all output until [Conn.ResumeWriting], and interrupts a blocked write. Call it until it reports
// that the writer has stopped. It is not for a connection that needs a relay.
func (c *Conn) HoldWriting() (stopped bool) {
	o := &c.out
	o.mu.Lock()
	defer o.mu.Unlock()
	o.holding = true
	if !o.writing {
		o.endWriting()
	} else if o.blocking && !o.stopping { // any other writer would take the deadline for a write error
		o.stopping = true
		c.sock.nc.SetWriteDeadline(time.Unix(1, 0))
	}
	return o.held || o.cut
}

// ResumeWriting undoes HoldWriting.
func (c *Conn) ResumeWriting() { c.resumeWith(nil) }

// resumeWith is ResumeWriting with pieces that go first.
func (c *Conn) resumeWith(first []piece) {
	o := &c.out
	o.mu.Lock()
	o.requeue(&c.engine.budget, first)
	if o.holding = false; !o.held {
		o.mu.Unlock()
		return
	}
	o.held = false
	c.combine()
}

// takeAll empties the queue, and reports whether it was dropped before.
func (o *outbound) takeAll(budget *pendingBudget) (pieces []piece, cut bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.take(budget, o.size), o.cut
}

// setCounters is the reverse of describe.
func (o *outbound) setCounters(s *State) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.lastSent, o.msgs, o.bytes = s.LastSent, s.OutMsgs, s.OutBytes
}

// recordSender records a send, and reports whether a different connection sent within gatherTime.
func (o *outbound) recordSender(from uint64, now int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	shared := o.lastSender != from && now-o.lastSent < int64(gatherTime)
	o.lastSender, o.lastSent = from, now
	return shared
}

package transport

import "time"

// Sender writes the batches of one reader to many connections. A batch is Stamp, then one or more rounds of
// Begin, Send and Flush, and then Finish.
type Sender struct {
	// From is the reader's own connection.
	From *Conn

	isWide    bool
	wide      wideFlush
	gathering gathering
	slowest   *Conn // the receiver with the largest backlog in this batch
	backlog   int   // backlog of slowest, in bytes
}

// Stamp records the time of the batch in Unix nanoseconds, which is also the time of From's last input.
func (s *Sender) Stamp(now int64) {
	s.From.lastInput.Store(now)
	s.gathering.now = now
}

// Begin starts a round of sends. With very many receivers, all bytes are queued and other goroutines write them.
func (s *Sender) Begin(receivers int) {
	if s.isWide = receivers >= s.From.engine.wideFanOut; s.isWide {
		s.wide.start()
	}
}

// Send writes b to c, or queues it. It never waits.
func (s *Sender) Send(c *Conn, b *Buffer) {
	b.at = s.gathering.now
	var backlog int
	switch {
	case c.sink != nil:
		backlog = c.sendToSink(b)
	case s.isWide:
		backlog = s.wide.add(c, b)
	case s.gathering.admit(c, s.From.ID, b):
		backlog = s.gathering.add(c, b)
	default:
		backlog = c.Send(b)
	}
	if backlog > s.backlog && c.limits.Load().DropAbove == 0 {
		s.backlog, s.slowest = backlog, c
	}
}

// Flush ends a round, and writes the bytes that Send has queued.
func (s *Sender) Flush() {
	s.gathering.write()
	if s.isWide {
		s.wide.run(s.From.engine)
	}
}

// Finish ends a batch. It pauses the reader if a receiver cannot follow, so that the receiver can catch up
// before it is cut. consumed is the number of bytes parsed, and relayed the number sent to patient receivers.
func (s *Sender) Finish(consumed, relayed int) {
	from := s.From
	if from.hasReservation && consumed > 0 { // the large message has arrived
		from.in.shrink()
		from.releaseReservation()
	}
	if s.slowest != nil {
		s.stall(consumed, relayed)
		s.slowest, s.backlog = nil, 0
	}
}

// stall waits while the slowest receiver is congested. The pause grows with the bytes of the batch, which holds
// a publisher to a few megabytes a second.
func (s *Sender) stall(consumed, relayed int) {
	const (
		step         = time.Millisecond
		bytesPerStep = 6 << 10
	)
	from, to := s.From, s.slowest
	// Pausing a route would slow down all its clients because of one receiver.
	if !to.isCongested(s.backlog) || to.limits.Load().NoStall || from.limits.Load().Patient {
		return
	}
	from.stalls.Add(1)
	from.in.shrink()
	if to.limits.Load().Patient {
		consumed = max(consumed, relayed) // queue group names can make the output much larger than the input
	}
	for ; consumed > 0 && to.isCongested(to.pending()) && !from.engine.IsFrozen(); consumed -= bytesPerStep {
		time.Sleep(step)
	}
}

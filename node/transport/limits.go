package transport

import (
	"fmt"
	"time"
)

// Limits bound the backlog of a connection. All connections of one kind share them.
type Limits struct {
	// MaxPending is the backlog in bytes above which the connection is cut. Publishers are slowed down from
	// three quarters of it.
	MaxPending int
	// WriteDeadline is how long a blocked write may take.
	WriteDeadline time.Duration
	// NoStall drops messages for the connection instead of slowing down their publishers.
	NoStall bool
	// DropAbove, if positive, is the backlog above which everything is dropped. Such a connection is never
	// cut, and never slows down a publisher.
	DropAbove int
	// Patient marks a connection that carries the messages of many clients. It may exceed MaxPending while
	// the budget lasts, its reader is never paused, and a shutdown waits for its backlog.
	Patient bool
}

func (c *Conn) writeDeadline() time.Duration { return c.limits.Load().WriteDeadline }

// pending returns the backlog in bytes.
func (c *Conn) pending() int {
	if c.sink != nil {
		return c.sink.Pending()
	}
	return c.out.backlog()
}

// IsBusy reports whether the backlog is large enough that a sender that can wait should do so. That is long before
// publishers are slowed down.
func (c *Conn) IsBusy() bool {
	const maxBacklog = 2 << 20
	n := c.pending()
	return n > min(maxBacklog, c.limits.Load().MaxPending/4) || c.isCongested(n)
}

// shouldDrop reports whether b is dropped because this connection must not slow down publishers. The caller
// holds the outbound lock.
func (c *Conn) shouldDrop(b *Buffer) bool {
	l := c.limits.Load()
	if l.DropAbove > 0 {
		return c.out.size > l.DropAbove
	}
	return l.NoStall && !b.hasLines && c.isCongested(c.out.size)
}

// checkPending cuts the connection as a slow consumer if its backlog is too large. It cuts others if all
// backlogs together exceed the budget.
func (c *Conn) checkPending(size int) {
	l := c.limits.Load()
	if l.DropAbove > 0 {
		return
	}
	switch exceeded := c.engine.budget.isExceeded(size); {
	case size > l.MaxPending && (exceeded || !l.Patient):
		c.cutSlow(ReasonSlowPending, size, fmt.Errorf("%d bytes waiting", size))
	case exceeded && !l.Patient:
		c.engine.shed(c, size)
	}
}

// isCongested reports whether a backlog of this size slows publishers down. Without that, the connection
// would be cut before it had the time to read.
func (c *Conn) isCongested(pending int) bool {
	return pending > 0 && (pending > c.limits.Load().MaxPending/4*3 || c.engine.budget.isLow(pending))
}

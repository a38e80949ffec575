package transport

import (
	"runtime"
	"time"
)

// gatherTime is the window within which small sends from two connections suggest that more will follow.
const gatherTime = 50 * time.Microsecond

// gathering lists the receivers whose writes a batch delays. If many readers each wrote a few bytes to the
// same receiver, the system calls would cost more than all their other work. So a reader queues its bytes,
// yields to runnable goroutines that may add more, and then writes once. If no goroutine is runnable, there
// is no delay.
type gathering struct {
	now   int64 // time of the batch in Unix nanoseconds
	conns []*Conn
}

// admit records a small send, and reports whether b should wait for the bytes of other senders.
func (g *gathering) admit(c *Conn, from uint64, b *Buffer) bool {
	return len(b.Data) <= smallWrite && c.out.recordSender(from, g.now)
}

// add queues b for c and returns the backlog.
func (g *gathering) add(c *Conn, b *Buffer) (backlog int) {
	backlog, isWriter := c.sendLater(b, false)
	if isWriter {
		g.conns = append(g.conns, c)
	}
	return backlog
}

// write yields once and then writes the queues.
func (g *gathering) write() {
	if len(g.conns) == 0 {
		return
	}
	runtime.Gosched()
	for _, c := range g.conns {
		c.writeQueued()
	}
	clear(g.conns)
	g.conns = g.conns[:0]
}

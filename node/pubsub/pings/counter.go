package pings

import (
	"sync"
	"time"
)

// Counter pairs PINGs with their PONGs, which arrive in the same order.
type Counter struct {
	mu             sync.Mutex // guards the rest; a leaf
	sent, answered uint64
	overdue        uint64        // the last PING that was not answered in time
	owedSince      time.Time     // since when the next PONG is due
	changed        chan struct{} // closed at the next PONG; nil if no goroutine waits
}

// Ping numbers a PING that is about to be sent.
func (c *Counter) Ping() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent == c.answered {
		c.owedSince = time.Now()
	}
	c.sent++
	return c.sent
}

// Pong counts a PONG, unless none is due.
func (c *Counter) Pong() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered, c.owedSince = min(c.answered+1, c.sent), time.Now()
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// GiveUp notes that a PING was not answered in time.
func (c *Counter) GiveUp(ping uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.overdue = max(c.overdue, ping)
}

// Overdue returns the last PING that was given up, or 0 if it is answered by now.
func (c *Counter) Overdue() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answered >= c.overdue {
		return 0
	}
	return c.overdue
}

// Pending returns nil if the PING is answered. Otherwise it returns a channel that the next PONG closes, and the
// time since when that PONG is due.
func (c *Counter) Pending(ping uint64) (next <-chan struct{}, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answered >= ping {
		return nil, time.Time{}
	}
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed, c.owedSince
}

package streams

import "time"

// maxDrift is the largest difference between the wall clock and elapsed time that does not count as a jump.
const maxDrift = int64(time.Second)

// clock provides the time for log entries. It follows the wall clock, but never goes back, and it measures
// forward jumps so that they do not age messages.
type clock struct {
	now    int64 // Unix nanoseconds
	wall   int64
	at     time.Time // monotonic time of the last reading
	jumped int64     // not yet written to the log
}

func (c *clock) advance(wall time.Time) {
	at := time.Now()
	elapsed := int64(at.Sub(c.at))
	c.wall = unixNano(wall)
	switch ahead := c.wall - c.now - elapsed; {
	case c.at.IsZero(): // a jump while the node was down looks like downtime
	case ahead > maxDrift:
		c.jumped += ahead
	case ahead < -maxDrift:
		c.now += elapsed - elapsed/16 // keeps messages expiring while the wall clock catches up
	}
	c.now, c.at = max(c.now, c.wall), at
}

// follow advances a follower's clock. It keeps a jump for a later leadership, unless the log has made that jump too.
func (c *clock) follow(logged int64, wall time.Time) {
	if c.advance(wall); logged >= c.now-maxDrift {
		c.now, c.jumped = max(c.now, logged), 0
	}
}

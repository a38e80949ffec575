package command

import (
	"net"
	"net/http"
	"sync"
	"time"
)

const (
	// maxHTTPConnections limits the concurrent connections of an HTTP listener. The open file limit may lower
	// it.
	maxHTTPConnections = 256
	// requestGrace is how long a new connection is protected while its request is in transit.
	requestGrace = time.Second
)

// connLimiter limits the connections of an HTTP server. Above the limit, it closes a connection of the host
// that has the most: the one idle longest or, if none is idle beyond the grace period, the one busy longest.
// An attacker therefore cannot lock others out with silent connections or unread responses.
type connLimiter struct {
	maxConns int
	grace    time.Duration

	mu    sync.Mutex // guards conns
	conns map[net.Conn]connState
}

// connState is the state of a connection and the time of its last change.
type connState struct {
	host  string // remote host
	busy  bool
	since time.Time
}

func newConnLimiter(maxConns int) *connLimiter {
	return &connLimiter{maxConns: maxConns, grace: requestGrace, conns: make(map[net.Conn]connState)}
}

// track is the ConnState callback of [http.Server].
func (c *connLimiter) track(nc net.Conn, state http.ConnState) {
	if surplus := c.update(nc, state); surplus != nil {
		surplus.Close()
	}
}

// update records the state of nc and returns a connection to close, or nil.
func (c *connLimiter) update(nc net.Conn, state http.ConnState) (surplus net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew, http.StateIdle, http.StateActive:
		host, _, _ := net.SplitHostPort(nc.RemoteAddr().String())
		c.conns[nc] = connState{host, state == http.StateActive, time.Now()}
	default:
		delete(c.conns, nc)
	}
	if state != http.StateNew || len(c.conns) <= c.maxConns {
		return nil
	}
	connections := make(map[string]int)
	for _, v := range c.conns {
		connections[v.host]++
	}
	for other, v := range c.conns {
		if other == nc {
			continue
		}
		worst := c.conns[surplus]
		if more := connections[v.host] - connections[worst.host]; surplus == nil || more > 0 || more == 0 && c.closesBefore(v, worst) {
			surplus = other
		}
	}
	delete(c.conns, surplus)
	return surplus
}

// closesBefore reports whether v is closed before other, given that their hosts have equally many
// connections.
func (c *connLimiter) closesBefore(v, other connState) bool {
	if a, b := c.priority(v), c.priority(other); a != b {
		return a < b
	}
	return v.since.Before(other.since)
}

// priority ranks a connection; the lowest is closed first. A new connection ranks highest, because its
// request is in transit.
func (c *connLimiter) priority(v connState) int {
	switch {
	case v.busy:
		return 1
	case time.Since(v.since) < c.grace:
		return 2
	}
	return 0
}

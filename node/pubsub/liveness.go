package pubsub

import (
	"sync"
	"time"
)

// liveness keeps account of a connection's PINGs.
type liveness struct {
	mu   sync.Mutex    // guards the rest
	out  int           // PINGs without a PONG
	sent time.Time     // when the last PING was sent
	open bool          // it has not been answered
	rtt  time.Duration // the last one known
}

type livenessVerdict int

const (
	livenessQuiet livenessVerdict = iota // nothing to do
	livenessPing                         // send a PING
	livenessStale                        // the other side is gone
)

// tick decides what to do when the ping interval is over. A connection that has sent something
// meanwhile is left alone, unless it has not been pinged for long: the round trip is of interest too.
func (l *liveness) tick(now time.Time, busy bool, maxOut int) livenessVerdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	if busy && !l.sent.IsZero() && now.Sub(l.sent) < staleRTT {
		return livenessQuiet
	}
	if l.out+1 > maxOut {
		return livenessStale
	}
	l.out++
	l.sent, l.open = now, true
	return livenessPing
}

// ask notes a PING that does not count if it is not answered. It reports false if there is one already that waits for its
// answer.
func (l *liveness) ask(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open {
		return false
	}
	l.sent, l.open = now, true
	return true
}

// pong notes an answer, or an unsolicited PONG, which does no harm.
func (l *liveness) pong(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = 0
	if l.open {
		l.rtt = now.Sub(l.sent)
		l.open = false
	}
}

// connected estimates the round trip until a PING has measured it.
func (l *liveness) connected(sinceAccept time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rtt == 0 {
		l.rtt = sinceAccept
	}
}

// roundTrip returns the last round trip that is known, or 0.
func (l *liveness) roundTrip() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rtt
}

// staleRTT is the age from which a measured round trip is taken again although the client is busy.
const staleRTT = time.Hour

func (c *Session) checkPing(now time.Time, busy bool, interval time.Duration, maxOut int) {
	switch c.liveness.tick(now, busy, maxOut) {
	case livenessStale:
		c.CheckSilence(now, interval)
	case livenessPing:
		c.SendLine(pingLine)
	}
}

// describe fills in the part of a state that is about pings.
func (l *liveness) describe(s *SessionState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT = l.out, l.sent, l.open, l.rtt
}

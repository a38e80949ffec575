package pubsub

import (
	"sync"
	"time"
)

// liveness tracks the pings of a connection.
type liveness struct {
	mu         sync.Mutex    // guards the rest
	out        int           // PINGs without a PONG
	sent       time.Time     // when the last PING was sent
	awaitsPong bool          // the last PING is unanswered
	rtt        time.Duration // the last known round trip time
}

type livenessVerdict int

const (
	livenessQuiet livenessVerdict = iota // nothing to do
	livenessPing                         // send a PING
	livenessStale                        // the other side is gone
)

// tick decides what to do at the end of a ping interval. A busy connection is pinged only to refresh its
// round trip time.
func (l *liveness) tick(now time.Time, busy bool, maxOut int) livenessVerdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	if busy && !l.sent.IsZero() && now.Sub(l.sent) < maxRTTAge {
		return livenessQuiet
	}
	if l.out+1 > maxOut {
		return livenessStale
	}
	l.out++
	l.sent, l.awaitsPong = now, true
	return livenessPing
}

// startPing records a PING that does not count towards the limit. It reports false if another one is
// unanswered.
func (l *liveness) startPing(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.awaitsPong {
		return false
	}
	l.sent, l.awaitsPong = now, true
	return true
}

// pong records a PONG. An unsolicited one is harmless.
func (l *liveness) pong(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = 0
	if l.awaitsPong {
		l.rtt = now.Sub(l.sent)
		l.awaitsPong = false
	}
}

// estimateRTT sets the round trip time unless a PING has measured it.
func (l *liveness) estimateRTT(sinceAccept time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rtt == 0 {
		l.rtt = sinceAccept
	}
}

// roundTrip returns the last known round trip time, or 0.
func (l *liveness) roundTrip() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rtt
}

// maxRTTAge is the age at which the round trip time is measured again, even for a busy client.
const maxRTTAge = time.Hour

func (c *Session) checkPing(now time.Time, busy bool, interval time.Duration, maxOut int) {
	switch c.liveness.tick(now, busy, maxOut) {
	case livenessStale:
		c.CheckSilence(now, interval)
	case livenessPing:
		c.SendLine(pingLine)
	}
}

// describe fills in the ping fields of s.
func (l *liveness) describe(s *SessionState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT = l.out, l.sent, l.awaitsPong, l.rtt
}

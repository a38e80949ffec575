package pings

import (
	"sync"
	"time"
)

// Liveness tracks the pings of a connection.
type Liveness struct {
	mu         sync.Mutex    // guards the rest
	out        int           // PINGs without a PONG
	sent       time.Time     // when the last PING was sent
	awaitsPong bool          // the last PING is unanswered
	rtt        time.Duration // the last known round trip time
}

// Verdict is the result of [Liveness.Tick].
type Verdict int

// The verdicts.
const (
	Quiet Verdict = iota // nothing to do
	Due                  // send a PING
	Stale                // the other side is gone
)

// Tick decides what to do at the end of a ping interval. A busy connection is pinged only to refresh its
// round trip time.
func (l *Liveness) Tick(now time.Time, busy bool, maxOut int) Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	if busy && !l.sent.IsZero() && now.Sub(l.sent) < maxRTTAge {
		return Quiet
	}
	if l.out+1 > maxOut {
		return Stale
	}
	l.out++
	l.sent, l.awaitsPong = now, true
	return Due
}

// StartPing records a PING that does not count towards the limit. It reports false if another one is
// unanswered.
func (l *Liveness) StartPing(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.awaitsPong {
		return false
	}
	l.sent, l.awaitsPong = now, true
	return true
}

// Pong records a PONG. An unsolicited one is harmless.
func (l *Liveness) Pong(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = 0
	if l.awaitsPong {
		l.rtt = now.Sub(l.sent)
		l.awaitsPong = false
	}
}

// EstimateRTT sets the round trip time unless a PING has measured it.
func (l *Liveness) EstimateRTT(sinceAccept time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rtt == 0 {
		l.rtt = sinceAccept
	}
}

// RTT returns the last known round trip time, or 0.
func (l *Liveness) RTT() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rtt
}

// maxRTTAge is the age at which the round trip time is measured again, even for a busy client.
const maxRTTAge = time.Hour

// State returns the unanswered PINGs, the time of the last one, whether it is unanswered, and the round trip time.
func (l *Liveness) State() (out int, sent time.Time, awaitsPong bool, rtt time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out, l.sent, l.awaitsPong, l.rtt
}

// Restore continues from the results of [Liveness.State].
func (l *Liveness) Restore(out int, sent time.Time, awaitsPong bool, rtt time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out, l.sent, l.awaitsPong, l.rtt = out, sent, awaitsPong, rtt
}

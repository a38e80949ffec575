package mesh

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"shoal/node/transport"
)

// probeTimeout is how long a suspected route may take to respond.
const probeTimeout = 2 * time.Second

const (
	// A peer is unreachable if TCP gets no acknowledgment for ackTimeout, despite minRetransmits
	// retransmissions.
	ackTimeout     = 4 * time.Second
	minRetransmits = 3
	// slowTimeout limits the probe of a route that makes slow progress. The progress is checked every
	// slowInterval.
	slowTimeout  = 30 * time.Second
	slowInterval = 250 * time.Millisecond
)

// reach is the reachability of a peer according to TCP.
type reach int

const (
	reachable      reach = iota // all data is acknowledged, or nothing is known
	retransmitting              // data is being retransmitted
	unreachable                 // nothing gets through
)

// reach returns the peer's reachability. A process that hangs is reachable, because its kernel still
// acknowledges.
func (r *route) reach() reach {
	repeats, silence := r.Unacknowledged()
	switch {
	case repeats == 0:
		return reachable
	case silence < ackTimeout || repeats < minRetransmits:
		return retransmitting
	}
	return unreachable
}

// errUnreachable is the reason for cutting the route to an unreachable peer.
var errUnreachable = errors.New("the peer is unreachable")

// cutIfUnreachable cuts the route if TCP cannot reach the peer.
func (r *route) cutIfUnreachable() {
	if r.reach() == unreachable {
		r.EndStale(r.Cut, errUnreachable) // an error line would not arrive
	}
}

// isProgressing reports whether the route still moves data, so that the PONG may be queued behind it.
func (r *route) isProgressing(reach reach, now time.Time) bool {
	return reach == retransmitting || reach == reachable && now.UnixNano()-r.State().LastActive < int64(ackTimeout)
}

// probe is the state of a liveness check. A route that makes slow progress gets more time.
type probe struct {
	alarm transport.Alarm

	mu    sync.Mutex // guards the rest
	sent  time.Time  // when the PING was sent
	until time.Time  // the deadline, or zero if no probe runs
	pongs uint64     // the PONG counter when the PING was sent
}

// probe closes the route unless it answers a PING in time. If a probe is running, the earlier deadline
// applies.
func (r *route) probe(within time.Duration) {
	p := &r.probing
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	until := now.Add(within)
	pongs := r.pongs.Load()
	switch {
	case p.until.IsZero() || pongs != p.pongs:
		p.sent, p.until, p.pongs = now, until, pongs
		r.SendPing()
	case until.Before(p.until):
		p.until = until
	default:
		return
	}
	r.mesh.engine.Alarms.Set(&p.alarm, p.until)
}

// checkProbe runs at the deadline of a probe. It extends the deadline or ends the route, unless a PONG has
// arrived.
func (r *route) checkProbe(now time.Time) time.Time {
	p := &r.probing
	p.mu.Lock()
	if p.until.IsZero() || r.pongs.Load() != p.pongs {
		p.until = time.Time{}
		p.mu.Unlock()
		return time.Time{}
	}
	reach := r.reach()
	if !now.Before(p.until) && r.isProgressing(reach, now) && now.Sub(p.sent) < slowTimeout {
		p.until = now.Add(slowInterval)
	}
	if now.Before(p.until) {
		defer p.mu.Unlock()
		return p.until
	}
	p.until = time.Time{}
	took := now.Sub(p.sent).Round(time.Millisecond)
	p.mu.Unlock()
	if reach == unreachable {
		r.EndStale(r.Cut, errUnreachable) // an error line would not arrive
	} else {
		r.EndStale(r.End, fmt.Errorf("no answer for %v", took))
	}
	return time.Time{}
}

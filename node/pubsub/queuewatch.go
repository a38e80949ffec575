package pubsub

import (
	"sync/atomic"
	"time"

	"shoal/node/pubsub/snapshot"
	"shoal/node/transport"
)

// penalties is an atomic [Penalty].
type penalties struct{ reasons atomic.Uint32 }

// Penalty is a set of reasons for queue groups to prefer members elsewhere.
type Penalty = snapshot.Penalty

// The reasons of a [Penalty].
const (
	PenaltyLeaving  Penalty = 1 << iota // the connection is about to end
	PenaltyDraining                     // the peer sends its clients elsewhere
	PenaltySilent                       // the peer does not answer
)

func (r *penalties) set(reason Penalty, on bool) {
	if on {
		r.reasons.Or(uint32(reason))
	} else {
		r.reasons.And(^uint32(reason))
	}
}

func (r *penalties) has(p Penalty) bool { return Penalty(r.reasons.Load())&p != 0 }

func (r *penalties) isPenalized() bool { return r.reasons.Load() != 0 }

const (
	// watchInterval is how often a route is checked while it carries messages for queue groups.
	watchInterval = 50 * time.Millisecond
	// A peer is penalized if it does not answer within a timeout. The timeout is at least minWatchTimeout,
	// and is defaultWatchTimeout while the round trip time is unknown.
	minWatchTimeout, defaultWatchTimeout = 100 * time.Millisecond, time.Second
)

// queueWatch quickly detects a hanging peer that gets messages for queue groups, because other members could
// have handled them. It pings a silent peer while such messages flow. After a timeout, the peer is penalized
// until it sends something. A false alarm, as on a busy machine, is harmless. Closing the route is a separate
// and slower decision.
//
// All fields except armed belong to the alarm.
type queueWatch struct {
	r     *Route
	alarm transport.Alarm
	armed atomic.Bool // the alarm is set

	seen     int64     // lastActive at the previous check
	pingedAt time.Time // when the silent peer was pinged, or zero
}

func (w *queueWatch) init(r *Route) {
	w.r = r
	w.alarm.Fire = w.check
}

// start schedules a check. It is called when the peer gets a message for a queue group, or gossip suspects
// it.
func (w *queueWatch) start() {
	w.r.queued.Store(true)
	if !w.r.broker.options().NoQueueWatch && w.armed.CompareAndSwap(false, true) {
		w.r.broker.Engine.Alarms.Set(&w.alarm, time.Now().Add(watchInterval))
	}
}

// check is the alarm's callback.
func (w *queueWatch) check(now time.Time) time.Time {
	r := w.r
	sent := r.queued.Swap(false)
	last := r.lastActive.Load()
	hasInput := last != w.seen
	w.seen = last
	switch {
	case hasInput:
		w.pingedAt = time.Time{}
		r.penalties.set(PenaltySilent, false)
	case !w.pingedAt.IsZero():
		if now.Sub(w.pingedAt) >= w.timeout() {
			r.penalties.set(PenaltySilent, true)
		}
	case sent && now.UnixNano()-last >= int64(watchInterval):
		w.pingedAt = now
		r.SendPing()
	}
	if sent || !w.pingedAt.IsZero() {
		return now.Add(watchInterval)
	}
	w.armed.Store(false)
	// A publisher may have called start while armed was still set.
	if r.queued.Load() && w.armed.CompareAndSwap(false, true) {
		return now.Add(watchInterval)
	}
	return time.Time{}
}

// timeout returns how long the peer may take to answer.
func (w *queueWatch) timeout() time.Duration {
	rtt := w.r.liveness.RTT()
	if rtt == 0 {
		return defaultWatchTimeout
	}
	return max(minWatchTimeout, 2*rtt+watchInterval)
}

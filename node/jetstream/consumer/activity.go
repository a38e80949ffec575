package consumer

import (
	"time"

	"shoal/streams/api"
)

// activity records what a consumer has done since the node started.
type activity struct {
	last                           instant // inactive_threshold counts from here
	lastDelivery, lastAck          instant
	deliveries, redeliveries, acks uint64
	oldestSeq                      uint64 // caches the oldest unacknowledged message for Stats
	oldestTime                     int64
}

// firstPullGrace gives the creator of a pull consumer with a tiny threshold the time for its first request.
const firstPullGrace = 100 * time.Millisecond

// IsInactive reports whether the consumer has reached its inactive_threshold.
func (c *Consumer) IsInactive() (inactive bool) {
	c.do(func(t *turn) { inactive = t.checkInactive() })
	return inactive
}

// checkInactive reports whether the consumer has reached its threshold, or else schedules the next check.
func (t *turn) checkInactive() bool {
	threshold, last := t.config.InactiveThreshold, &t.activity.last
	if threshold <= 0 || t.paused || t.push != nil && t.push.bound {
		return false
	}
	deadline := last.add(threshold)
	if t.push == nil && deadline <= t.now {
		if t.dropAbandoned(); len(t.pull.waiting) > 0 {
			*last = t.now.add(max(firstPullGrace-threshold, 0)) // also limits the rate of checks
		}
		for e := range t.unacked.all() {
			*last = max(*last, t.deadline(e)) // a client may still work on it
		}
		deadline = last.add(threshold)
	}
	if deadline > t.now {
		t.wakeBy(deadline)
	}
	return deadline <= t.now
}

func pauseRemaining(config *api.ConsumerConfig) time.Duration {
	if config.PauseUntil == nil {
		return 0
	}
	return max(time.Until(*config.PauseUntil), 0)
}

// checkPause ends a pause whose time is over.
func (t *turn) checkPause() {
	if !t.paused {
		return
	}
	remaining := pauseRemaining(t.config)
	if t.wakeBy(t.now.add(remaining)); remaining == 0 {
		t.paused, t.activity.last = false, t.now
		t.advisePause()
	}
}

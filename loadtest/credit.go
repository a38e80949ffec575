package loadtest

import (
	"context"
	"sync/atomic"
)

// credit is a publisher's flow control: the publisher may be at most window messages ahead of its slowest
// receiver. Without it, a run at full speed would measure only how soon the server drops slow consumers.
type credit struct {
	window   uint64
	trackers []*tracker // the trackers of the publisher's receivers
	index    int        // the publisher's index
	ready    chan struct{}
	blocked  atomic.Bool
	waits    waitTimer
	clock    clock
}

func newCredit(index, window int, c clock) *credit {
	return &credit{window: uint64(window), index: index, ready: make(chan struct{}, 1), clock: c}
}

// available returns the number of messages that may be sent now, given the number already sent.
func (c *credit) available(sent uint64) uint64 {
	left := c.window
	for _, tr := range c.trackers {
		arrived := tr.arrived[c.index-tr.first].Load()
		left = min(left, arrived+c.window-min(sent, arrived+c.window))
	}
	return left
}

// take waits until at least need messages may be sent, and returns the available number. It returns 0 if ctx
// ends first.
func (c *credit) take(ctx context.Context, sent, need uint64) uint64 {
	if ctx.Err() != nil {
		return 0
	}
	left := c.available(sent)
	if left >= need {
		return left
	}
	c.waits.begin(c.clock.now())
	defer func() { c.waits.end(c.clock.now()) }()
	c.blocked.Store(true)
	defer c.blocked.Store(false)
	for {
		// Check again: messages may have arrived before blocked was set.
		if left = c.available(sent); left >= need {
			return left
		}
		select {
		case <-c.ready:
		case <-ctx.Done():
			return 0
		}
	}
}

// wake wakes a blocked take after messages have arrived.
func (c *credit) wake() {
	if !c.blocked.Load() {
		return
	}
	select {
	case c.ready <- struct{}{}:
	default:
	}
}

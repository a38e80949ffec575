package loadtest

import (
	"context"
	"time"
)

// due returns the scheduled time of a publisher's message n. The publishers take turns.
func (r *run) due(n, publisher int) int64 {
	turn := float64(n)*float64(r.config.Pubs) + float64(publisher)
	return r.start + int64(turn*(1e9/float64(r.config.Rate)))
}

// maxSleep limits a single sleep, so that a publisher notices an interrupt quickly.
const maxSleep = 20 * time.Millisecond

// sleep waits until the given time. It returns false if ctx ends first.
func (p *publisher) sleep(ctx context.Context, until int64) bool {
	now := p.run.clock.now()
	if now >= until {
		return ctx.Err() == nil
	}
	p.slept.begin(now)
	defer func() { p.slept.end(p.run.clock.now()) }()
	for now < until {
		if ctx.Err() != nil {
			return false
		}
		preciseSleep(min(time.Duration(until-now), maxSleep))
		now = p.run.clock.now()
	}
	return true
}

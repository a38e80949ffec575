package loadtest

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// Progress describes the state of a run.
type Progress struct {
	// Phase is the display name of the current phase.
	Phase string
	// Done is the completed fraction of the phase, from 0 to 1.
	Done float64
	// PerSecond is the current delivery rate, or the publish rate if there are no receivers.
	PerSecond float64
}

// tick is the interval between progress checks.
const tick = 50 * time.Millisecond

// StalledError reports that expected messages have stopped arriving.
type StalledError struct {
	Timeout           time.Duration
	Missing, Expected uint64
	noReceivers       bool
}

func (e *StalledError) Error() string {
	if e.noReceivers {
		return fmt.Sprintf("the server has accepted no message for %s", e.Timeout)
	}
	return fmt.Sprintf("no message arrived for %s: %d of %d missing", e.Timeout, e.Missing, e.Expected)
}

// measure runs the publishers and returns the result.
func (r *run) measure(ctx context.Context) (*Result, error) {
	// The publishers have a separate context. It stops them after an interrupt or a failure, while messages
	// in flight can still arrive.
	publishing, stop := context.WithCancel(context.Background())
	defer stop()
	r.start = r.clock.now()
	from := r.start + int64(r.config.Warmup)
	r.until = from + int64(r.config.Duration)
	r.from.Store(from)
	begin := r.sample()

	var publishers sync.WaitGroup
	for _, p := range r.pubs {
		publishers.Go(func() {
			if err := p.publish(publishing); err != nil {
				r.fail(err)
			}
		})
	}
	published := make(chan struct{})
	go func() { publishers.Wait(); close(published) }()
	// Always wait for the publishers. Closing the connections unblocks any that are stuck.
	defer func() { stop(); r.close(); <-published }()

	warm := time.NewTimer(time.Duration(from - r.clock.now()))
	defer warm.Stop()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	watch := supervisor{run: r}
	interrupted := ctx.Done()
	var end sample
	var err error
	for done := published; ; {
		select {
		case <-warm.C:
			begin = r.sample()
			watch.warmed = r.expected()
			continue
		case err := <-r.failed:
			return nil, err
		case <-interrupted:
			stop()
			interrupted = nil
		case <-done:
			end = r.sample()
			done = nil
		case <-ticker.C:
			err = watch.check(done == nil)
		}
		if err != nil || done == nil && r.outstanding() == 0 {
			break
		}
	}
	stop()
	stuck := end.at == 0
	if stuck {
		end = r.sample()
	}
	r.close()
	<-published
	result := r.result(begin, end, ctx.Err() != nil)
	if stuck {
		result.Limit = Limit{LimitUnknown, false, "The limit is unknown, because the run stalled."}
	}
	switch nothing := result.Published.Messages == 0; {
	case nothing && err != nil:
		return nil, err
	case nothing && ctx.Err() != nil:
		return nil, ErrInterrupted
	case nothing:
		return nil, fmt.Errorf("no message was due within %s", r.config.Duration)
	case err == nil:
		err = result.Checks.err()
	}
	return result, err
}

// expected returns the total number of deliveries that the published messages should cause.
func (r *run) expected() uint64 {
	sum := uint64(0)
	for _, p := range r.pubs {
		sum += p.attempted.Load() * uint64(max(len(p.credit.trackers), 1))
	}
	return sum
}

// arrived returns the number of deliveries, or the number of written messages if there are no receivers.
func (r *run) arrived() uint64 {
	sum := uint64(0)
	for _, tr := range r.trackers {
		sum += tr.total()
	}
	if len(r.trackers) == 0 {
		for _, p := range r.pubs {
			sum += p.written.Load()
		}
	}
	return sum
}

func (r *run) outstanding() uint64 {
	arrived := r.arrived() // read first, so that it never exceeds expected
	return r.expected() - arrived
}

// supervisor reports the progress of a run and detects stalls.
type supervisor struct {
	run     *run
	warmed  uint64 // how many messages were expected when the warm-up ended
	arrived uint64
	stalled time.Duration // time since the last delivery
	// The moving average of the rate over about a second, and the time of its last update.
	rate float64
	at   int64
}

// check reports progress, and returns an error if there has been none for the timeout. It counts ticks
// instead of elapsed time, so that a suspended process does not report a stall.
func (s *supervisor) check(draining bool) error {
	r := s.run
	now, arrived := r.clock.now(), r.arrived()
	rate := float64(arrived-s.arrived) / (float64(now-s.at) / 1e9)
	if s.at == 0 {
		s.rate = 0
	} else {
		s.rate += (rate - s.rate) * 0.1
	}
	if arrived != s.arrived || r.expected() == arrived {
		s.stalled = 0
	} else if s.stalled += tick; s.stalled >= r.config.Timeout {
		expected := r.expected()
		return &StalledError{r.config.Timeout, expected - r.arrived(), expected, len(r.trackers) == 0}
	}
	s.arrived, s.at = arrived, now
	r.watch(s.progress(now, draining))
	return nil
}

func (s *supervisor) progress(now int64, draining bool) Progress {
	r := s.run
	p := Progress{Phase: "measuring", PerSecond: s.rate}
	from := r.from.Load()
	switch {
	case draining:
		p.Phase, p.Done = "waiting for the last messages", 1
	case now < from:
		p.Phase, p.Done = "warming up", float64(now-r.start)/float64(from-r.start)
	case r.config.Msgs == 0:
		p.Done = float64(now-from) / float64(r.until-from)
	default:
		perMessage := max(len(r.pubs[0].credit.trackers), 1)
		p.Done = float64(r.expected()-s.warmed) / float64(perMessage) / float64(r.config.Msgs)
	}
	p.Done = min(max(p.Done, 0), 1)
	return p
}

package loadtest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// run is one measurement.
type run struct {
	config    Config
	clock     clock
	id        uint16 // identifies the messages of this run
	watch     func(Progress)
	latencies *latencies
	lateness  *latencies // send delays of paced publishers

	pubs       []*publisher
	receivers  []*receiver
	responders []*responder
	readers    []*conn // the connections of the receivers, then of the responders
	conns      []*conn
	trackers   []*tracker

	start int64        // when the publishers start
	from  atomic.Int64 // when the warm-up ends; MaxInt64 until that is known
	until int64        // when the publishers stop in a timed run

	failed  chan error    // the first failure
	done    chan struct{} // closed when the run ends
	reading sync.WaitGroup
}

// ErrInterrupted is returned if a run is canceled before anything was measured.
var ErrInterrupted = errors.New("interrupted before anything was measured")

// Run runs a load test. It calls watch several times per second. Canceling ctx ends the run early with the
// results so far. Run can return both a result and an error, for example if messages are missing.
func Run(ctx context.Context, config Config, watch func(Progress)) (*Result, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	if len(config.Targets) == 0 {
		return nil, errors.New("there is no server to measure")
	}
	r := &run{
		config:    config,
		clock:     clock{time.Now()},
		id:        uint16(rand.Uint32()),
		watch:     watch,
		latencies: newLatencies(),
		lateness:  newLatencies(),
		failed:    make(chan error, 1),
		done:      make(chan struct{}),
	}
	r.from.Store(math.MaxInt64)
	defer r.close()
	if err := r.connect(ctx); err != nil {
		return nil, r.interruptedOr(ctx, err)
	}
	r.startReaders()
	if err := r.probe(ctx); err != nil {
		return nil, r.interruptedOr(ctx, err)
	}
	return r.measure(ctx)
}

// interruptedOr returns ErrInterrupted if ctx has ended, and err otherwise.
func (r *run) interruptedOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ErrInterrupted
	}
	return err
}

// startReaders starts a reading goroutine for every connection.
func (r *run) startReaders() {
	for _, p := range r.pubs {
		if r.config.Mode != Request {
			r.serve(p.conn, nopHandler{})
		}
	}
	for i, receiver := range r.receivers {
		r.serve(r.readers[i], receiver)
	}
	for i, responder := range r.responders {
		r.serve(r.readers[len(r.receivers)+i], responder)
	}
}

func (r *run) serve(c *conn, h handler) {
	r.reading.Go(func() { r.fail(c.serve(h)) })
}

// fail ends the run with err. Later errors, including those caused by closing, are ignored.
func (r *run) fail(err error) {
	select {
	case <-r.done:
	case r.failed <- err:
	default:
	}
}

// close closes all connections and waits for the readers. It is idempotent.
func (r *run) close() {
	select {
	case <-r.done:
	default:
		close(r.done)
	}
	for _, c := range r.conns {
		c.stream.Close()
	}
	r.reading.Wait()
}

// probe sends probes until every publisher has reached all its receivers. A confirmed subscription takes time
// to spread through a cluster, and messages published before that would count as lost.
func (r *run) probe(ctx context.Context) error {
	timeout := time.NewTimer(r.config.Timeout)
	defer timeout.Stop()
	for wait := 2 * time.Millisecond; ; wait = min(2*wait, 100*time.Millisecond) {
		missing := 0
		for _, p := range r.pubs {
			for _, tr := range p.credit.trackers {
				if !tr.hasProbe(p.index) {
					missing++
					if err := p.probe(); err != nil {
						return err
					}
					break
				}
			}
		}
		if missing == 0 {
			return nil
		}
		r.watch(Progress{Phase: "reaching the receivers"})
		select {
		case <-time.After(wait):
		case err := <-r.failed:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return r.unreachable()
		}
	}
}

// unreachable returns the error for probes that did not arrive.
func (r *run) unreachable() error {
	subject, timeout := r.config.subject(max(r.config.Subjects-1, 0)), r.config.Timeout
	for _, tr := range r.trackers {
		switch {
		case tr.noResponders.Load():
			return fmt.Errorf("nobody answers requests on %s (no responders)", subject)
		case tr.unprobed.Load() > 0 && r.config.Mode == Request:
			return fmt.Errorf("no reply to requests on %s within %s", subject, timeout)
		}
	}
	why := "may these clients publish and subscribe there?"
	if len(r.config.Targets) > 1 {
		why = "are the servers connected to each other?"
	}
	return fmt.Errorf("messages to %s do not reach all subscribers within %s: %s", subject, timeout, why)
}

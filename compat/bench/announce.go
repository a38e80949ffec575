package main

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"
)

const (
	announceDelay   = time.Second            // between the last SUB and the start of the new node
	announcePoll    = 2 * time.Millisecond   // interval for polling the new node
	announceTimeout = 30 * time.Second       // for the new node to learn all subscriptions
	verifyTimeout   = 10 * time.Second       // for the verification messages
	duplicateWait   = 100 * time.Millisecond // extra time for a duplicate to arrive
)

// announceOnce measures how long a new node takes to learn the subscriptions of a peer's clients.
//
// The first node is running and has the clients. The clock starts just before the second node's
// process starts with a route to the first. It stops when the second node's /routez counts all
// subscriptions. The 2 ms polling interval is the measurement error, and is the same for both
// servers. Process startup is included, because a cluster waits for it when a node joins.
//
// To verify the count, a client of the second node then publishes one message to every subject.
// Each message must arrive exactly once.
func (b *bench) announceOnce(ctx context.Context, l launch, s scenario, res *rowResult) (sample, error) {
	l.node = true
	first, err := b.start(ctx, l)
	if err != nil {
		return sample{}, err
	}
	defer first.stop()
	res.versions[first.name] = first.version
	h, err := hold(first, s.subs)
	if err != nil {
		return sample{}, err
	}
	defer h.close()
	if err := sleep(ctx, announceDelay); err != nil {
		return sample{}, err
	}

	l.peers = cluster{first}
	for range 3 { // another program may take a port in between
		var r sample
		var retry bool
		if r, retry, err = b.announceTo(ctx, l, s.subs, h); err == nil || !retry {
			return r, err
		}
	}
	return sample{}, err
}

// announceTo starts the new node and measures it. retry is true if the node exited unexpectedly.
func (b *bench) announceTo(ctx context.Context, l launch, subs int, h *holder) (r sample, retry bool, err error) {
	first := l.peers[0]
	used, before := ownCPU(), readMachine(l.peers)
	began := time.Now()
	second, err := b.spawn(l)
	if err != nil {
		return r, false, err
	}
	defer second.stop()
	if err := awaitSubs(ctx, second, subs); err != nil {
		last, dead := second.dead()
		if dead {
			err = fmt.Errorf("%s does not start: %w; last log line: %s", l.name, err, last)
		}
		return r, dead, err
	}
	took := time.Since(began)
	after := readMachine(cluster{first, second})
	cpu := int64(after.server - before.server)
	r = sample{
		Mode: "announce", Sent: int64(subs), Delivered: int64(subs), Seconds: took.Seconds(), Rate: float64(subs) / took.Seconds(),
		CPU: cpu, CPUTicks: cpu, CPUThreads: cpu, PeakRSS: peakRSS(first.pid()) + peakRSS(second.pid()),
	}
	r.Steal, r.Other = before.until(after, ownCPU()-used)

	return r, false, h.verify(ctx, second)
}

// awaitSubs waits until the node knows at least want subscriptions.
func awaitSubs(ctx context.Context, s *server, want int) error {
	deadline := time.Now().Add(announceTimeout)
	got := "no answer"
	for time.Now().Before(deadline) {
		// An error means that the node is not listening yet.
		if r, err := s.routez(ctx); err == nil {
			n := r.clientSubs()
			if n >= want {
				return nil
			}
			got = fmt.Sprintf("%d subscriptions", n)
		}
		if _, dead := s.dead(); dead {
			return errors.New("the process exited")
		}
		if err := sleep(ctx, announcePoll); err != nil {
			return err
		}
	}
	return &faultError{server: s.name, kind: "lost", text: fmt.Sprintf("a new node shows %s after %v, not %d", got, announceTimeout, want)}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// ownCPU is the CPU time of this program so far.
func ownCPU() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

package main

import (
	"context"
	"errors"
	"fmt"
)

// measurement returns the value of a row and a remark. A row that counts faults ends with an error at the first.
type measurement func(context.Context) (value float64, note string, err error)

// trial is a server with two peers under mixed traffic.
type trial struct {
	*server
	traffic *traffic
}

// runTrial calls steps during the traffic, and checks the outcome.
func (c *checker) runTrial(ctx context.Context, r routes, steps func(*trial) error) (note string, err error) {
	s, err := c.startServer(&r)
	if err != nil {
		return "", err
	}
	defer s.stop()
	t := &trial{s, newTraffic(ctx)}
	defer t.traffic.close()
	if err := t.traffic.startMixed(s); err != nil {
		return "", s.explain(err)
	}
	if err := steps(t); err != nil {
		return "", s.explain(err)
	}
	if err := errors.Join(t.traffic.finish(), s.checkSuspicions()); err != nil {
		return "", s.explain(err)
	}
	t.traffic.close()
	for _, peer := range s.peers {
		err = errors.Join(err, peer.Kill()) // ends the routes that are relayed
	}
	note = fmt.Sprintf("%d deliveries", int(t.traffic.sent.Load())*len(t.traffic.tallies))
	return note + s.repeatNote(), s.explain(errors.Join(err, s.awaitOldProcesses()))
}

func (s *server) repeatNote() string {
	if s.repeats == 0 {
		return ""
	}
	return fmt.Sprintf("; %d attempts missed their deadline", s.repeats)
}

// observe calls upgrade, and returns an error if a client or a peer has noticed.
func (t *trial) observe(upgrade func() error) error {
	err := t.across(func() error {
		before, err := t.snapshot()
		if err != nil {
			return err
		}
		if err := upgrade(); err != nil {
			return err
		}
		after, err := t.snapshot()
		if err != nil {
			return err
		}
		return after.continues(before)
	})
	return errors.Join(err, t.traffic.awaitProgress(t.rate))
}

// takeTurns lets the builds take over from each other count times.
func (t *trial) takeTurns(ctx context.Context, count int) error {
	for i := range count {
		err := t.observe(func() error {
			_, err := t.upgrade(ctx)
			return err
		})
		if err != nil {
			return fmt.Errorf("upgrade %d: %w", i+1, err)
		}
	}
	return nil
}

func (c *checker) turns(r routes) measurement {
	return func(ctx context.Context) (float64, string, error) {
		note, err := c.runTrial(ctx, r, func(t *trial) error { return t.takeTurns(ctx, c.upgrades) })
		return 0, note, err
	}
}

package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// restartAndRest restarts one server after the other, watches the clients spread, and then lets clients come and go.
func (t *trial) restartAndRest(ctx context.Context, c *cluster) error {
	w := newCrowd(c, t.clients, t.unnamed)
	defer w.close()
	for i := range t.clients {
		if err := w.connect(i); err != nil {
			return err
		}
	}
	for i := range size {
		if err := await(ctx, time.Minute, "all clients are connected", func() bool { return w.isSettled(0) }); err != nil {
			return err
		}
		if err := c.restart(i); err != nil {
			return err
		}
	}
	back, mean, least := time.Now(), t.clients/size, 0
	sleep(ctx, 5*time.Second) // the last clients reconnect, and balancing has not begun
	w.takeMoves()
	fmt.Println("Clients per server after a rolling restart:", c.counts())
	for _, n := range c.counts() {
		least += max(0, n-mean)
	}
	if err := await(ctx, 10*time.Minute, "the clients are spread evenly", func() bool {
		counts := c.counts()
		return slices.Min(counts) >= mean-mean/10 && slices.Max(counts) <= mean+mean/10
	}); err != nil {
		return fmt.Errorf("%w: %v", err, c.counts())
	}
	t.report("seconds until all are within 10 % of the mean", time.Since(back).Round(time.Second).Seconds(), 300)
	if err := await(ctx, 5*time.Minute, "the moves end", func() bool { return w.isSettled(15 * time.Second) }); err != nil {
		return err
	}
	moves, twice, away := w.takeMoves()
	final := c.counts()
	for _, n := range final {
		least -= max(0, n-mean)
	}
	t.report("moves, to the least possible", float64(moves)/float64(least), 1.2)
	t.report("clients moved twice", float64(twice), 0)
	fmt.Printf("Clients per server after %d moves, of which %d were needed: %v\n", moves, least, final)
	for _, kind := range slices.Sorted(maps.Keys(away)) {
		d := slices.Sorted(slices.Values(away[kind]))
		fmt.Printf("  %s: %d moved, away for %d ms (median), %d ms (longest)\n", kind, len(d), d[len(d)/2].Milliseconds(), d[len(d)-1].Milliseconds())
	}

	fmt.Printf("For %v, 0.2 %% of the clients come and go each second\n", t.rest)
	for end := time.Now().Add(t.rest); time.Now().Before(end) && ctx.Err() == nil; {
		if err := w.connect(w.rand.IntN(t.clients)); err != nil {
			return err
		}
		sleep(ctx, 500*time.Second/time.Duration(t.clients))
	}
	moves, _, _ = w.takeMoves()
	t.report("moves at rest", float64(moves), 0)
	fmt.Println("Clients per server at the end:", c.counts())
	return ctx.Err()
}

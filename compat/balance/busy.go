package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// moveBusyClients counts the requests that clients lose when they are moved. Each always has two requests under
// way: one is answered at once, and one after 20 ms. Pinned clients fill their server, so that all of them move.
func (t *trial) moveBusyClients(ctx context.Context, c *cluster) error {
	conns := make([]*nats.Conn, 11*t.busy)
	for i := range conns {
		name := "no-balance"
		if i < t.busy {
			name = fmt.Sprint("busy-", i)
		}
		nc, err := nats.Connect(c.servers[0].URL(), nats.Name(name))
		if err != nil {
			return err
		}
		defer nc.Close()
		conns[i] = nc
	}
	busy := conns[:t.busy]
	responder, err := nats.Connect(c.servers[1].URL())
	if err != nil {
		return err
	}
	defer responder.Close()
	_, errFast := responder.Subscribe("fast", func(m *nats.Msg) { _ = m.Respond(nil) })
	_, errSlow := responder.Subscribe("slow", func(m *nats.Msg) {
		time.AfterFunc(20*time.Millisecond, func() { _ = m.Respond(nil) })
	})
	if err := errors.Join(errFast, errSlow, responder.Flush()); err != nil {
		return err
	}
	sleep(ctx, 7*time.Second) // no client moves in its first ten seconds

	ctx, cancel := context.WithCancel(ctx)
	var sent, lost atomic.Int64
	var wg sync.WaitGroup
	for _, nc := range busy {
		for _, subject := range []string{"fast", "slow"} {
			wg.Go(func() {
				for after := 0; after < 10 && ctx.Err() == nil; after += int(nc.Stats().Reconnects) {
					sent.Add(1)
					if _, err := nc.Request(subject, nil, 3*time.Second); err != nil {
						lost.Add(1)
					}
				}
			})
		}
	}
	err = await(ctx, 2*time.Minute, "the busy clients have moved", func() bool {
		return !slices.ContainsFunc(busy, func(nc *nats.Conn) bool { return nc.Stats().Reconnects == 0 })
	})
	cancel()
	if wg.Wait(); err != nil {
		return err
	}
	fmt.Printf("%d busy clients were moved, and lost %d of %d requests\n", t.busy, lost.Load(), sent.Load())
	t.report("requests lost per move", float64(lost.Load())/float64(t.busy), 0.1)
	return nil
}

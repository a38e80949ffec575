package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shoal/compat/internal/streamload"
)

const (
	defaultIdleStreams   = 2000
	defaultIdleConsumers = 50 // for each stream
	settleTime           = 5 * time.Second
	idleTime             = 5 * time.Second
	memoryPoll           = 100 * time.Millisecond
)

// idle measures servers with empty streams and durable pull consumers that no client uses. If nats-server cannot create
// them all within the limits for time and memory, it is measured with those that it has.
func (t *trial) idle() ([]float64, error) { return t.idleAfter(t.populate) }

// idleNames returns the names of the streams, and of the consumers of each.
func (t *trial) idleNames() (streams, consumers []string) {
	return numbered("orders", max(t.scaled(t.bench.opts.idleStreams), 1)), numbered("worker", t.bench.opts.idleConsumers)
}

func (t *trial) idleAfter(populate func(context.Context) (int64, error)) (values []float64, err error) {
	setup, endSetup := context.WithCancelCause(t.ctx)
	defer endSetup(nil)
	defer time.AfterFunc(t.bench.opts.idleSetup, func() { endSetup(errors.New("--idle_setup has passed")) }).Stop()
	stopGuard := t.guardMemory(endSetup)
	defer func() { err = cmp.Or(stopGuard(), err, t.checkAlive()) }()

	began := time.Now()
	created, err := populate(setup)
	took := time.Since(began)
	if err != nil {
		err = fmt.Errorf("stopped at %d consumers: %w", created, cmp.Or(context.Cause(setup), err))
		if t.launch.name != lazyServer || created == 0 {
			return nil, err
		}
		fmt.Fprintf(t.bench.log, "nats-server %v; ", err)
	}
	if err := sleep(t.ctx, settleTime); err != nil {
		return nil, err
	}
	began, cpu := time.Now(), t.servers.cpu()
	err = sleep(t.ctx, idleTime)
	cpu = t.servers.cpu() - cpu
	return []float64{cpu.Seconds() * 1e3 / time.Since(began).Seconds(), float64(t.servers.rss()) / 1024, took.Seconds(), float64(created)}, err
}

// populate creates the streams and consumers until ctx ends. It returns the number of consumers.
func (t *trial) populate(ctx context.Context) (int64, error) {
	const clients = 8
	streams, consumers := t.idleNames()
	var created atomic.Int64
	err := t.onClients(ctx, clients, func(i int, c *streamload.Conn) error {
		for ; i < len(streams); i += clients {
			if err := t.createStreams(c, streams[i]); err != nil {
				return err
			}
			for _, name := range consumers {
				if err := c.CreateConsumer(streams[i], name); err != nil {
					return err
				}
				created.Add(1)
			}
		}
		return nil
	})
	return created.Load(), err
}

// guardMemory ends nats-server's setup at a quarter of the available memory, and kills any servers at half of it.
// In that case stop returns an error.
func (t *trial) guardMemory(endSetup func(error)) (stop func() error) {
	available := readKiB("/proc/meminfo", "MemAvailable:")
	ctx, cancel := context.WithCancel(t.ctx)
	var guard sync.WaitGroup
	var err error
	guard.Go(func() {
		for err == nil && sleep(ctx, memoryPoll) == nil {
			switch rss := t.servers.rss(); {
			case rss > available/2:
				t.servers.kill()
				err = fmt.Errorf("the servers were killed at %d MiB, half of the available memory; lower --idle_streams", rss>>10)
			case rss > available/4 && t.launch.name == lazyServer:
				endSetup(errors.New("a quarter of the available memory is used"))
			}
		}
	})
	return func() error {
		cancel()
		guard.Wait()
		return err
	}
}

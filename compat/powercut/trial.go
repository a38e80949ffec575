package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/ledger"
	"shoal/compat/internal/loopdisk"
	"shoal/compat/internal/streamload"
)

const (
	waitTimeout  = time.Minute
	pollInterval = 5 * time.Millisecond
	// roundsPerStore limits the size of a store, since each audit reads all of it.
	roundsPerStore = 10
)

// candidate is a server with its settings.
type candidate struct {
	name     string
	kind     broker.Kind
	settings string // further keys of the jetstream block
}

var shoal = candidate{name: "shoal", kind: broker.Shoal, settings: "max_file_store: 1TB"} // only the disk sets a limit

var candidates = []candidate{
	{name: "nats-server", kind: broker.Oracle},
	{name: "nats-server, sync_interval: always", kind: broker.Oracle, settings: "sync_interval: always"},
	shoal,
}

// trial subjects one candidate to a series of faults.
type trial struct {
	candidate
	ctx      context.Context
	dir      string
	disk     *loopdisk.Disk // nil if dir is an ordinary directory
	loadTime time.Duration
	progress io.Writer

	round     int
	server    *broker.Server
	startTime time.Duration // how long the last start took
	load      *load
	streams   []*stream
}

// run injects a fault in each round, and returns the totals. It begins a new store after a violation, so that no
// violation is counted twice.
func (t *trial) run(inject func(*trial) error, rounds int) (total ledger.Tally, err error) {
	for t.load = new(load); t.round < rounds && err == nil; {
		err = t.newStore()
		for end := min(t.round+roundsPerStore, rounds); t.round < end && err == nil && t.tally().Violations() == 0; {
			t.round++
			if err = inject(t); err == nil {
				err = t.audit()
			}
			fmt.Fprint(t.progress, ".")
		}
		if t.server != nil {
			if err = errors.Join(err, t.kill()); err != nil {
				err = fmt.Errorf("%s, round %d: %w\nThe server's log:\n%s", t.name, t.round, err, t.server.Log())
			}
		}
		total.Add(t.tally())
	}
	return total, err
}

func (t *trial) store() string { return filepath.Join(t.dir, "store") }

// newStore starts the server on an empty store. The streams and consumers are durable before the load begins.
func (t *trial) newStore() error {
	t.streams = nil
	if err := os.RemoveAll(t.store()); err != nil {
		return err
	}
	if err := t.start(); err != nil {
		return err
	}
	for _, w := range workloads {
		if err := t.withConn(w.create); err != nil {
			return err
		}
		t.streams = append(t.streams, &stream{w, ledger.New(ledger.Options{Publishers: publishers, IsQueue: w.isQueue, Keys: w.keys})})
	}
	if t.disk != nil {
		return t.disk.Sync()
	}
	return nil
}

func (t *trial) launch() (err error) {
	config := fmt.Sprintf("jetstream {\nstore_dir: %q\n%s\n}\n", t.store(), t.settings)
	t.server, err = broker.Launch(t.kind, config, "-a", "127.0.0.1", "-p", "-1")
	return err
}

// start starts the server and waits until it serves streams.
func (t *trial) start() error {
	if err := t.launch(); err != nil {
		return err
	}
	defer func(began time.Time) { t.startTime = time.Since(began) }(time.Now())
	if err := t.server.WaitReady(); err != nil {
		return err
	}
	return t.await("streams", func() bool { return t.call("INFO", "") == nil })
}

// halt sends SIGKILL and does not wait.
func (t *trial) halt() error {
	t.load.crashing.Store(true)
	return t.server.Signal(syscall.SIGKILL)
}

// kill ends the server and the load.
func (t *trial) kill() error {
	t.load.crashing.Store(true)
	err := errors.Join(t.server.Kill(), t.load.stop())
	for _, s := range t.streams {
		s.Crashed()
	}
	return err
}

// startLoad starts the clients and waits until they make progress.
func (t *trial) startLoad() error {
	t.load = startLoad(t.ctx, t.server.Addr, t.streams)
	return t.awaitProgress()
}

func (t *trial) awaitProgress() error {
	before := t.tally()
	return t.await("acknowledgements", func() bool {
		now := t.tally()
		return now[ledger.Acknowledged] > before[ledger.Acknowledged] && now[ledger.Confirmed] > before[ledger.Confirmed]
	})
}

// audit stops the load and checks all streams.
func (t *trial) audit() error {
	err := t.load.stop()
	for _, s := range t.streams {
		err = errors.Join(err, audit(t.ctx, t.server.Addr, s))
	}
	return err
}

// tally returns the counters of the current store.
func (t *trial) tally() (sum ledger.Tally) {
	for _, s := range t.streams {
		sum.Add(s.Tally())
	}
	return sum
}

func (t *trial) withConn(use func(*streamload.Conn) error) error {
	return withConn(t.ctx, t.server.Addr, use)
}

func (t *trial) call(name, body string) error {
	return t.withConn(func(c *streamload.Conn) error {
		_, err := c.Call(name, body)
		return err
	})
}

func (t *trial) await(what string, done func() bool) error {
	for deadline := time.Now().Add(waitTimeout); !done(); t.sleep(pollInterval) {
		if t.ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("no %s within %v", what, waitTimeout)
		}
	}
	return nil
}

// sleep ends early if the program is interrupted.
func (t *trial) sleep(d time.Duration) {
	select {
	case <-t.ctx.Done():
	case <-time.After(d):
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"shoal/compat/internal/streamload"
)

// The servers of the rows for streams. Lazy is nats-server with its defaults, and always is nats-server with a sync
// after each message.
const (
	shoalServer  = "shoal"
	lazyServer   = "lazy"
	alwaysServer = "always"
	beforeServer = "before"
)

// recoveryTimeout limits the wait for a server's streams.
const recoveryTimeout = 2 * time.Minute

// selectStreamRows applies --only.
func selectStreamRows(opts options) []streamRow {
	return slices.DeleteFunc(slices.Clone(streamRows), func(r streamRow) bool { return !opts.only.MatchString(r.name) })
}

// runStreams measures the rows for streams and returns the exit status.
func (b *bench) runStreams(ctx context.Context, root string) (int, error) {
	report := streamReport{machine: describeMachine(root), opts: b.opts}
	rows := selectStreamRows(b.opts)
	for i, row := range rows {
		fmt.Fprintf(b.log, "[%d/%d] %s: ", i+1, len(rows), row.name)
		began := time.Now()
		results, err := b.measureStreams(ctx, row)
		if err != nil {
			fmt.Fprintln(b.log)
			if errors.Is(err, streamload.ErrResponse) {
				return exitDelivery, err
			}
			return exitFailed, err
		}
		fmt.Fprintf(b.log, "shoal %s %s (%.0f s)\n", results[0].cell(shoalServer), results[0].Unit, time.Since(began).Seconds())
		report.results = append(report.results, results...)
	}
	if err := report.write(os.Stdout); err != nil {
		return exitFailed, err
	}
	return report.verdict()
}

// measureStreams runs one row and returns a result for each of its figures.
func (b *bench) measureStreams(ctx context.Context, row streamRow) ([]streamResult, error) {
	store := filepath.Join(b.dir, "store")
	config := func(extra string) string { return fmt.Sprintf("jetstream { store_dir: %q%s }\n", store, extra) }
	servers := []launch{{name: shoalServer, bin: b.shoal, config: config("")}}
	if b.opts.before != "" {
		servers = append(servers, launch{name: beforeServer, bin: b.opts.before, config: config("")})
	}
	if !b.opts.alone {
		servers = append(servers, launch{name: lazyServer, bin: b.nats, config: config("")})
		if row.always {
			servers = append(servers, launch{name: alwaysServer, bin: b.nats, config: config(", sync_interval: always")})
		}
	}
	var results []streamResult
	for _, f := range row.figures {
		results = append(results, streamResult{Row: row.name, Unit: f.unit, Values: map[string][]float64{}, figure: f})
	}
	for round := range b.opts.pairs {
		for _, i := range order(round, len(servers)) {
			t := &trial{ctx: ctx, bench: b, launch: servers[i]}
			values, err := t.run(row)
			if err = errors.Join(err, os.RemoveAll(store)); err != nil {
				return nil, fmt.Errorf("%s: %s: %w", row.name, t.launch.name, err)
			}
			for j, r := range results {
				r.Values[t.launch.name] = append(r.Values[t.launch.name], values[j])
			}
		}
		if row.once {
			break
		}
	}
	return results, nil
}

// trial is one run of a row on a new server with an empty store.
type trial struct {
	ctx    context.Context
	bench  *bench
	launch launch
	server *server
	conn   *streamload.Conn
}

func (t *trial) run(row streamRow) ([]float64, error) {
	syscall.Sync() // otherwise this server pays for the writes of the previous one
	defer t.kill()
	if err := t.start(); err != nil {
		return nil, err
	}
	return row.run(t)
}

func (t *trial) dial() (*streamload.Conn, error) {
	return streamload.Dial(t.ctx, "127.0.0.1:"+strconv.Itoa(t.server.port))
}

// start starts the server and waits until it serves streams.
func (t *trial) start() (err error) {
	if t.server, err = t.bench.spawn(t.launch); err != nil {
		return err
	}
	for deadline := time.Now().Add(recoveryTimeout); time.Now().Before(deadline); {
		if t.conn, err = t.dial(); err == nil {
			if _, err = t.conn.Call("INFO", ""); err == nil {
				return nil
			}
			t.conn.Close()
		}
		if line, dead := t.server.dead(); dead {
			return fmt.Errorf("the server exited: %s", line)
		}
		if err := sleep(t.ctx, 2*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("no streams within %v: %v", recoveryTimeout, err)
}

func (t *trial) kill() {
	if t.server != nil {
		_ = t.server.cmd.Process.Kill()
		<-t.server.exited
	}
	if t.conn != nil {
		t.conn.Close()
	}
}

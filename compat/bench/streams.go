package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// selectStreamRows applies --only and --idle_faults.
func selectStreamRows(opts options) (rows []streamRow) {
	for _, r := range streamRows {
		if opts.idleFaults && strings.HasPrefix(r.name, "R3 idle") {
			r.run, r.figures = (*trial).idleWithFaults, slices.Concat(r.figures, faultFigures)
		}
		if opts.only.MatchString(r.name) {
			rows = append(rows, r)
		}
	}
	return rows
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
	servers := []launch{{name: shoalServer, bin: b.shoal}}
	if b.opts.before != "" {
		servers = append(servers, launch{name: beforeServer, bin: b.opts.before})
	}
	if !b.opts.alone {
		servers = append(servers, launch{name: lazyServer, bin: b.nats})
		if row.always {
			servers = append(servers, launch{name: alwaysServer, bin: b.nats})
		}
	}
	var results []streamResult
	for _, f := range row.figures {
		results = append(results, streamResult{Row: row.name, Unit: f.unit, Values: map[string][]float64{}, figure: f})
	}
	for round := range b.opts.pairs {
		for _, i := range order(round, len(servers)) {
			t := &trial{ctx: ctx, bench: b, launch: servers[i], store: store, nodes: max(row.nodes, 1)}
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

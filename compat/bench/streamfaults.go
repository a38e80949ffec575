package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"shoal/compat/internal/streamload"
)

// faultFigures are the figures that --idle_faults adds.
var faultFigures = []figure{
	{unit: "CPU s to create"}, {unit: "groups with a new leader meanwhile"},
	{unit: "MiB in a checkpoint"}, {unit: "ms, longest pause up to its seal"}, {unit: "groups with a new leader by then"},
	{unit: "s from kill -9 to publishes"}, {unit: "s to all consumers"}, {unit: "s from restart to healthy"},
}

// idleWithFaults is the idle row, followed by a seal and the loss of a node.
func (t *trial) idleWithFaults() ([]float64, error) {
	var cpu time.Duration
	var elections float64
	values, err := t.idleAfter(func(ctx context.Context) (created int64, err error) {
		const window = 2048
		streams, consumers := t.idleNames()
		err = t.insist(ctx, len(streams), 16, func(i int) (string, []byte) {
			return "$JS.API.STREAM.CREATE." + streams[i], fmt.Appendf(nil, `{"name":%q,"num_replicas":%d}`, streams[i], t.nodes)
		}, func() {})
		if err != nil {
			return 0, err
		}
		elections, err = t.countNewLeaders(func() error {
			return t.insist(ctx, len(streams)*len(consumers), window, func(i int) (string, []byte) {
				stream, name := streams[i%len(streams)], consumers[i/len(streams)]
				return "$JS.API.CONSUMER.CREATE." + stream + "." + name,
					fmt.Appendf(nil, `{"stream_name":%q,"config":{"durable_name":%q,"ack_policy":"explicit"}}`, stream, name)
			}, func() {
				if created++; created%10_000 == 0 {
					fmt.Fprint(t.bench.log, ".")
				}
			})
		})
		cpu = t.servers.cpu()
		return created, err
	})
	if err != nil {
		return nil, err
	}
	values = append(values, cpu.Seconds(), elections)
	for _, step := range []func() ([]float64, error){t.forceSeal, t.killNode, t.restartNode} {
		more, err := step()
		if err != nil {
			return nil, fmt.Errorf("after the figures %.4g: %w", values, err)
		}
		values = append(values, more...)
	}
	return values, nil
}

// insist calls [streamload.Conn.Insist] on a new connection, for at most --idle_setup.
func (t *trial) insist(ctx context.Context, count, window int, request func(int) (string, []byte), onSuccess func()) error {
	ctx, cancel := context.WithTimeout(ctx, t.bench.opts.idleSetup)
	defer cancel()
	return t.onClients(ctx, 1, func(_ int, c *streamload.Conn) error { return c.Insist(count, window, request, onSuccess) })
}

// page returns a page of the server's monitoring port.
func (s *server) page(path string) ([]byte, error) {
	response, err := (&http.Client{Timeout: time.Minute}).Get(fmt.Sprintf("http://127.0.0.1:%d%s", s.monitor, path))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", path, response.Status)
	}
	return io.ReadAll(response.Body)
}

// countNewLeaders runs work, and returns the number of groups whose leadership has ended meanwhile.
func (t *trial) countNewLeaders(work func() error) (float64, error) {
	leaderships := func() (found []string, err error) {
		err = t.await(func(*streamload.Conn) error {
			page, err := t.servers[0].page("/jsz?raft=1")
			if found = regexp.MustCompile(`"leader_since": *"[^"]+"`).FindAllString(string(page), -1); err == nil && found == nil {
				err = errors.New("/jsz names no leader")
			}
			return err
		})
		slices.Sort(found)
		return slices.Compact(found), err
	}
	before, err := leaderships()
	if err != nil {
		return 0, err
	}
	if err := work(); err != nil {
		return 0, err
	}
	after, err := leaderships()
	return float64(len(slices.DeleteFunc(before, func(s string) bool { return slices.Contains(after, s) }))), err
}

// checkpointSince returns the size of a checkpoint that a node has written since a time, or 0.
func (t *trial) checkpointSince(since time.Time) (size int64) {
	_ = filepath.Walk(t.store, func(path string, info fs.FileInfo, err error) error {
		if err == nil && filepath.Ext(path) == ".state" && info.ModTime().After(since) {
			size = info.Size()
		}
		return nil // files come and go
	})
	return size
}

// forceSeal publishes to one stream until a node has finished a seal.
func (t *trial) forceSeal() ([]float64, error) {
	const maxRounds = 200 // of 16 MiB
	var size int64
	began := time.Now()
	var longest time.Duration
	streams, _ := t.idleNames()
	payload := make([]byte, 4<<10)
	elections, err := t.countNewLeaders(func() error {
		for range maxRounds {
			if size = t.checkpointSince(began); size > 0 {
				return nil
			}
			last := time.Now()
			err := t.insist(t.ctx, 4096, 64, func(int) (string, []byte) { return streams[0], payload }, func() {
				longest, last = max(longest, time.Since(last)), time.Now()
			})
			if err != nil {
				return err
			}
		}
		return errors.New("no node has written a checkpoint")
	})
	return []float64{float64(size) / (1 << 20), longest.Seconds() * 1e3, elections}, err
}

// killNode kills the leader of the first stream. It measures the time until that stream takes a publish, and until a
// consumer of each stream responds.
func (t *trial) killNode() ([]float64, error) {
	const noticeTime = 200 * time.Millisecond // a publish that is sent to the dead node gets no response
	streams, consumers := t.idleNames()
	if err := t.moveToLeader("STREAM.INFO." + streams[0]); err != nil {
		return nil, err
	}
	t.killed, t.entry = t.entry, (t.entry+1)%t.nodes
	began := time.Now()
	t.servers[t.killed : t.killed+1].kill()
	time.Sleep(noticeTime)
	if err := t.insist(t.ctx, 1, 1, func(int) (string, []byte) { return streams[0], nil }, func() {}); err != nil {
		return nil, err
	}
	pause := time.Since(began)
	err := t.insist(t.ctx, len(streams), 64, func(i int) (string, []byte) {
		return "$JS.API.CONSUMER.INFO." + streams[i] + "." + consumers[0], nil
	}, func() {})
	return []float64{pause.Seconds(), time.Since(began).Seconds()}, err
}

// restartNode starts the killed node, and measures the time until it is healthy.
func (t *trial) restartNode() ([]float64, error) {
	began := time.Now()
	s, err := t.bench.spawn(t.launches[t.killed])
	if err != nil {
		return nil, err
	}
	t.servers[t.killed] = s
	err = t.await(func(*streamload.Conn) error {
		_, err := s.page("/healthz")
		return err
	})
	return []float64{time.Since(began).Seconds()}, err
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"shoal/compat/internal/streamload"
)

// streamRow is a workload for streams.
type streamRow struct {
	name    string
	figures []figure
	nodes   int  // the number of servers and of replicas; 0 means one
	always  bool // nats-server also runs with sync_interval: always
	once    bool // the setup takes too long to repeat
	// run returns a value for each figure.
	run func(*trial) ([]float64, error)
}

// figure is a result of a row, with its targets against the two settings of nats-server.
type figure struct {
	unit         string
	lazy, always target
}

// perSecond is the only unit for which higher is better.
const (
	perSecond  = "messages/s"
	cpuPerItem = "CPU µs/message"
)

var streamRows = []streamRow{
	{name: "publish 128 B, window 256", always: true, run: publishing(1, 1, 128, 256),
		figures: []figure{{perSecond, target{2, 1.2}, target{50, 25}}, {unit: cpuPerItem, lazy: target{0.3, 0.5}}}},
	{name: "publish 128 B, window 4,096", run: publishing(1, 1, 128, 4096),
		figures: []figure{{unit: perSecond, lazy: target{4, 2.5}}, {unit: cpuPerItem, lazy: target{0.3, 0.5}}}},
	{name: "16 clients, 100 streams", always: true, run: publishing(16, 100, 128, 16),
		figures: []figure{{perSecond, target{2, 1.2}, target{25, 12}}, {unit: cpuPerItem}}},
	{name: "publish 1 KiB, window 256", run: publishing(1, 1, 1<<10, 256),
		figures: []figure{{unit: perSecond, lazy: target{1.3, 1}}, {unit: cpuPerItem}}},
	{name: "publish 16 KiB, window 256", run: publishing(1, 1, 16<<10, 256),
		figures: []figure{{unit: perSecond, lazy: target{1, 0.8}}, {unit: cpuPerItem}}},
	{name: "fetch 500, acknowledge each", run: (*trial).fetch,
		figures: []figure{{unit: perSecond, lazy: target{4, 2}}, {unit: cpuPerItem}}},
	{name: "KV put, one at a time", always: true, run: (*trial).put,
		figures: []figure{{unit: "p50 µs", always: target{0.9, 1.1}}, {unit: "p99 µs"}}},
	{name: "KV watch, 100,000 keys", run: (*trial).watch,
		figures: []figure{{unit: "ms", lazy: target{0.5, 1}}}},
	{name: "start after kill -9, 5 M messages", once: true, run: (*trial).restart,
		figures: []figure{{unit: "ms", lazy: target{0.2, 0.5}}}},
	{name: "idle, 2,000 streams, 100,000 consumers", once: true, run: (*trial).idle,
		figures: []figure{{unit: "CPU ms/s", lazy: target{0.1, 0.3}}, {unit: "RSS MiB", lazy: target{0.1, 0.3}}, {unit: "s to create"}, {unit: "consumers created"}}},

	{name: "R3 publish 128 B, window 256", nodes: 3, run: publishing(1, 1, 128, 256),
		figures: []figure{{unit: perSecond, lazy: target{1.5, 1.1}}, {unit: cpuPerItem, lazy: target{0.2, 0.4}}}},
	{name: "R3 publish 128 B, window 4,096", nodes: 3, run: publishing(1, 1, 128, 4096),
		figures: []figure{{unit: perSecond, lazy: target{3.5, 2}}, {unit: cpuPerItem, lazy: target{0.2, 0.4}}}},
	{name: "R3 16 clients, 100 streams", nodes: 3, run: publishing(16, 100, 128, 16),
		figures: []figure{{unit: perSecond, lazy: target{12, 6}}, {unit: cpuPerItem}}},
	{name: "R3 16 clients, 100 streams, window 256 each", nodes: 3, run: publishing(16, 100, 128, 256),
		figures: []figure{{unit: perSecond, lazy: target{12, 6}}, {unit: cpuPerItem}}},
	{name: "R3 publish 1 KiB, window 256", nodes: 3, run: publishing(1, 1, 1<<10, 256),
		figures: []figure{{unit: perSecond, lazy: target{1, 0.8}}, {unit: cpuPerItem}}},
	{name: "R3 publish 16 KiB, window 256", nodes: 3, run: publishing(1, 1, 16<<10, 256),
		figures: []figure{{unit: perSecond, lazy: target{1, 0.8}}, {unit: cpuPerItem}}},
	{name: "R3 fetch 500, acknowledge each", nodes: 3, run: (*trial).fetch,
		figures: []figure{{unit: perSecond, lazy: target{3, 1.5}}, {unit: cpuPerItem}}},
	{name: "R3 create 100 streams", nodes: 3, run: (*trial).create,
		figures: []figure{{unit: "ms", lazy: target{0.05, 0.2}}}},
	{name: "R3 idle, 2,000 streams, 100,000 consumers", nodes: 3, once: true, run: (*trial).idle,
		figures: []figure{{unit: "CPU ms/s", lazy: target{0.05, 0.2}}, {unit: "RSS MiB", lazy: target{0.05, 0.2}}, {unit: "s to create"}, {unit: "consumers created"}}},
}

const (
	warmUpTime  = 300 * time.Millisecond
	publishTime = 1500 * time.Millisecond
)

// numbered returns n names that start with prefix.
func numbered(prefix string, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = prefix + strconv.Itoa(i)
	}
	return list
}

// createStreams creates streams one at a time. The subject of each is its name.
func (t *trial) createStreams(c *streamload.Conn, names ...string) error {
	for _, name := range names {
		if err := c.CreateStream(name, fmt.Sprintf(`"subjects":[%q],"num_replicas":%d`, name, t.nodes)); err != nil {
			return err
		}
	}
	return nil
}

// prepare creates streams and moves the clients to the leader of the first.
func (t *trial) prepare(names ...string) error {
	if err := t.createStreams(t.conn, names...); err != nil {
		return err
	}
	if err := t.moveToLeader("STREAM.INFO." + names[0]); err != nil {
		return err
	}
	return t.expectMessages(0, names...) // a leader's interest reaches this node before its response
}

func (t *trial) create() ([]float64, error) {
	names, began := numbered("orders", 100), time.Now()
	if err := t.createStreams(t.conn, names...); err != nil {
		return nil, err
	}
	return []float64{time.Since(began).Seconds() * 1e3}, t.expectMessages(0, names...)
}

// scaled returns the size of a data set.
func (t *trial) scaled(n int) int {
	if t.bench.opts.quick {
		return n / 10
	}
	return n
}

// onClients runs work on n new connections concurrently.
func (t *trial) onClients(ctx context.Context, n int, work func(i int, c *streamload.Conn) error) error {
	errs := make([]error, n)
	var clients sync.WaitGroup
	for i := range n {
		clients.Go(func() {
			var c *streamload.Conn
			if c, errs[i] = t.dial(ctx); errs[i] == nil {
				defer c.Close()
				errs[i] = work(i, c)
			}
		})
	}
	clients.Wait()
	return errors.Join(errs...)
}

// throughput runs work, which returns a number of messages. It returns their rate and the servers' CPU time for each.
func (t *trial) throughput(work func() (int, error)) ([]float64, error) {
	began, cpu := time.Now(), t.servers.cpu()
	n, err := work()
	cpu = t.servers.cpu() - cpu
	return []float64{float64(n) / time.Since(began).Seconds(), cpu.Seconds() * 1e6 / float64(n)}, err
}

// expectMessages checks the total number of messages in the streams.
func (t *trial) expectMessages(want int, streams ...string) error {
	stored := 0
	for _, name := range streams {
		n, err := t.conn.Messages(name)
		if err != nil {
			return err
		}
		stored += n
	}
	if stored != want {
		return fmt.Errorf("%w: %d messages are stored, but %d were acknowledged", streamload.ErrResponse, stored, want)
	}
	return nil
}

// publishing returns a workload in which each client publishes to all streams in turn. The window is per client.
func publishing(clients, streams, size, window int) func(*trial) ([]float64, error) {
	return func(t *trial) ([]float64, error) {
		subjects := numbered("orders", streams)
		if err := t.prepare(subjects...); err != nil {
			return nil, err
		}
		total := 0
		publish := func(d time.Duration) (sum int, err error) {
			counts := make([]int, clients)
			err = t.onClients(t.ctx, clients, func(i int, c *streamload.Conn) (err error) {
				first := i * streams / clients
				rotated := slices.Concat(subjects[first:], subjects[:first])
				counts[i], err = c.Publish(streamload.Publishing{Subjects: rotated, Size: size, Window: window, Duration: d})
				return err
			})
			for _, n := range counts {
				sum += n
			}
			total += sum
			return sum, err
		}
		if _, err := publish(t.bench.opts.warmUp); err != nil {
			return nil, err
		}
		values, err := t.throughput(func() (int, error) { return publish(publishTime) })
		if err != nil {
			return nil, err
		}
		return values, t.expectMessages(total, subjects...)
	}
}

// fill creates the stream "orders" with count messages of 128 bytes.
func (t *trial) fill(count int) error {
	if err := t.prepare("orders"); err != nil {
		return err
	}
	_, err := t.conn.Publish(streamload.Publishing{Subjects: []string{"orders"}, Size: 128, Window: 4096, Count: count})
	return err
}

func (t *trial) fetch() ([]float64, error) {
	count := t.scaled(500_000)
	if err := t.fill(count); err != nil {
		return nil, err
	}
	if err := t.conn.CreateConsumer("orders", "worker"); err != nil {
		return nil, err
	}
	if err := t.moveToLeader("CONSUMER.INFO.orders.worker"); err != nil {
		return nil, err
	}
	return t.throughput(func() (int, error) { return count, t.conn.Fetch("orders", "worker", count, 500) })
}

// put writes 1,000 keys in turn.
func (t *trial) put() ([]float64, error) {
	if err := t.conn.CreateBucket("B"); err != nil {
		return nil, err
	}
	load := streamload.Publishing{Subjects: numbered("$KV.B.key", 1000), Size: 128, Window: 1, Duration: warmUpTime}
	if _, err := t.conn.Publish(load); err != nil {
		return nil, err
	}
	var micros []float64
	last := time.Now()
	load.Duration, load.OnAck = time.Second, func() {
		now := time.Now()
		micros, last = append(micros, now.Sub(last).Seconds()*1e6), now
	}
	_, err := t.conn.Publish(load)
	return []float64{median(micros), quantile(micros, 0.99)}, err
}

func (t *trial) watch() ([]float64, error) {
	keys := numbered("$KV.B.key", t.scaled(100_000))
	if err := t.conn.CreateBucket("B"); err != nil {
		return nil, err
	}
	if _, err := t.conn.Publish(streamload.Publishing{Subjects: keys, Size: 128, Window: 4096, Count: len(keys)}); err != nil {
		return nil, err
	}
	began := time.Now()
	err := t.conn.Watch("B", len(keys))
	return []float64{time.Since(began).Seconds() * 1e3}, err
}

// restart measures the time from the start of the process until the stream reports all its messages.
func (t *trial) restart() ([]float64, error) {
	count := t.scaled(5_000_000)
	if err := t.fill(count); err != nil {
		return nil, err
	}
	t.kill()
	began := time.Now()
	if err := t.start(); err != nil {
		return nil, err
	}
	err := t.expectMessages(count, "orders")
	return []float64{time.Since(began).Seconds() * 1e3}, err
}

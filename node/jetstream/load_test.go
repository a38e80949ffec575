package jetstream_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"shoal/wire/wiretest"
)

// load uses streams through several servers. It repeats nothing, and fails the test at any error, gap, double or
// change of order.
type load struct {
	t        testing.TB
	clients  []js.JetStream
	interval time.Duration   // between the rounds of a worker
	watching context.Context // ends after stop
	stopping atomic.Bool
	running  sync.WaitGroup
	workers  map[string]*worker
	checks   []func() // run at the end
}

type worker struct{ rounds, longest atomic.Int64 }

func newLoad(t testing.TB, interval time.Duration, urls ...string) *load {
	l := &load{t: t, interval: interval, workers: map[string]*worker{}}
	for _, url := range urls {
		nc, err := nats.Connect(url, nats.NoReconnect(), nats.Timeout(wiretest.Timeout))
		check(t, err)
		t.Cleanup(nc.Close)
		c, err := js.New(nc, js.WithDefaultTimeout(wiretest.Timeout))
		check(t, err)
		l.clients = append(l.clients, c)
	}
	watching, cancel := context.WithCancel(context.Background())
	l.watching = watching
	t.Cleanup(cancel)
	t.Cleanup(l.stop)
	return l
}

// repeat calls round with 1, 2 and so on, until stop.
func (l *load) repeat(name string, round func(ctx context.Context, n int) error) *worker {
	w := new(worker)
	l.workers[name] = w
	l.running.Go(func() {
		ticker := time.NewTicker(l.interval)
		defer ticker.Stop()
		for n := 1; !l.stopping.Load(); n++ {
			start := time.Now()
			if err := round(context.Background(), n); err != nil {
				l.t.Errorf("%s %s, round %d: %v", start.Format(time.StampMicro), name, n, err)
				return
			}
			w.longest.Store(max(w.longest.Load(), int64(time.Since(start))))
			w.rounds.Add(1)
			<-ticker.C
		}
	})
	return w
}

// await waits until each worker has made a whole round.
func (l *load) await() {
	l.t.Helper()
	goals := map[string]int64{}
	for name, w := range l.workers {
		goals[name] = w.rounds.Load() + 2
	}
	for _, name := range slices.Sorted(maps.Keys(goals)) {
		wiretest.Eventually(l.t, name+" goes on", func() bool { return l.t.Failed() || l.workers[name].rounds.Load() >= goals[name] })
	}
	if l.t.Failed() {
		l.t.FailNow()
	}
}

// longest returns the longest round of the workers with that prefix since the last call.
func (l *load) longest(prefix string) (d time.Duration) {
	for name, w := range l.workers {
		if strings.HasPrefix(name, prefix) {
			d = max(d, time.Duration(w.longest.Swap(0)))
		}
	}
	return d
}

func (l *load) stop() {
	l.stopping.Store(true)
	l.running.Wait()
	for _, check := range l.checks {
		if !l.t.Failed() {
			check()
		}
	}
}

// addPublishers creates a stream, and publishes to it through each server. It returns the number of messages.
func (l *load) addPublishers(config js.StreamConfig) *atomic.Uint64 {
	name, count := config.Name, new(atomic.Uint64)
	config.Subjects, config.AllowAtomicPublish = []string{name + ".*"}, true
	stream, err := l.clients[0].CreateStream(context.Background(), config)
	check(l.t, err)
	for i, c := range l.clients {
		subject, last := fmt.Sprint(name, ".", i), uint64(0)
		_, err := c.Conn().Subscribe(fmt.Sprint(name, ".", i+1), func(*nats.Msg) {}) // routes the message there in any case
		check(l.t, err)
		l.repeat("publish "+subject, func(context.Context, int) error {
			var acks [8]js.PubAckFuture
			for k := range acks {
				if acks[k], err = c.PublishAsync(subject, make([]byte, 128), js.WithRetryAttempts(0)); err != nil {
					return err
				}
				c.Conn().Flush() // spreads the messages, and does not wait for the stream
			}
			for _, future := range acks {
				select {
				case ack := <-future.Ok():
					if count.Add(1); ack.Sequence <= last {
						return fmt.Errorf("got sequence %d after %d", ack.Sequence, last)
					}
					last = ack.Sequence
				case err := <-future.Err():
					return err
				case <-time.After(wiretest.Timeout):
					return nats.ErrTimeout
				}
			}
			return nil
		})
	}
	atomics := l.clients[len(l.clients)-1].Conn()
	l.repeat("batch "+name, func(_ context.Context, n int) error {
		m := &nats.Msg{Subject: name + ".batch", Header: nats.Header{"Nats-Batch-Id": {strconv.Itoa((n - 1) / 4)}, "Nats-Batch-Sequence": {strconv.Itoa((n-1)%4 + 1)}}}
		if n%4 == 0 {
			m.Header.Set("Nats-Batch-Commit", "1")
			count.Add(4)
		}
		response, err := atomics.RequestMsg(m, wiretest.Timeout)
		if err == nil && strings.Contains(string(response.Data), "error") {
			err = fmt.Errorf("got %s", response.Data)
		}
		return err
	})
	l.checks = append(l.checks, func() { l.awaitCount(stream, count) })
	return count
}

func (l *load) awaitCount(stream js.Stream, count *atomic.Uint64) {
	wiretest.Eventually(l.t, "the stream has all messages", func() bool {
		info, err := stream.Info(context.Background())
		check(l.t, err)
		return info.State.Msgs >= count.Load()
	})
	if info := stream.CachedInfo(); info.State.Msgs != count.Load() {
		l.t.Errorf("%s has %d messages, want %d", info.Config.Name, info.State.Msgs, count.Load())
	}
}

// add uses a stream, its mirror and a bucket in all ways.
func (l *load) add(name string, storage js.StorageType, replicas int) {
	ctx := context.Background()
	count := l.addPublishers(js.StreamConfig{Name: name, Storage: storage, Replicas: replicas})
	mirror, err := l.clients[0].CreateStream(ctx, js.StreamConfig{Name: name + "-mirror", Storage: storage, Replicas: replicas, Mirror: &js.StreamSource{Name: name}})
	check(l.t, err)
	l.checks = append(l.checks, func() { l.awaitCount(mirror, count) })
	_, err = l.clients[0].CreateKeyValue(ctx, js.KeyValueConfig{Bucket: name, Storage: storage, Replicas: replicas})
	check(l.t, err)
	for i, c := range l.clients {
		id := fmt.Sprint(name, "-", i)
		l.addFetcher(c, name, id)
		l.addKey(c, name, id)
		l.repeat("call "+id, func(ctx context.Context, n int) (err error) {
			switch n % 3 {
			case 1:
				_, err = c.CreateConsumer(ctx, name, js.ConsumerConfig{Name: "brief" + id, MemoryStorage: true, InactiveThreshold: time.Hour})
				return err
			case 2:
				return c.DeleteConsumer(ctx, name, "brief"+id)
			}
			list := c.ListStreams(ctx, js.WithStreamListSubject(name+".x"))
			err = js.ErrStreamNotFound
			for range list.Info() {
				err = nil
			}
			return err
		})
	}
}

// addCreator creates, uses and deletes a stream again and again.
func (l *load) addCreator(name string, replicas int) {
	l.repeat("create "+name, func(ctx context.Context, n int) error {
		c := l.clients[n%len(l.clients)]
		if _, err := c.CreateStream(ctx, js.StreamConfig{Name: name, Replicas: replicas, Storage: js.MemoryStorage}); err != nil {
			return fmt.Errorf("create: %w", err)
		}
		if ack, err := c.Publish(ctx, name, nil, js.WithRetryAttempts(0)); err != nil || ack.Sequence != 1 {
			return fmt.Errorf("publish: got %v, %v", ack, err)
		}
		return c.DeleteStream(ctx, name)
	})
}

func (l *load) addFetcher(c js.JetStream, stream, id string) {
	consumer, err := c.CreateConsumer(context.Background(), stream, js.ConsumerConfig{Durable: id, AckWait: time.Hour})
	check(l.t, err)
	// Fetch would give up on a request without an error, and so hide one that is lost.
	inbox, err := c.Conn().SubscribeSync(nats.NewInbox())
	check(l.t, err)
	var seq uint64
	l.repeat("fetch "+id, func(context.Context, int) error {
		const batch = 64
		request := fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, batch, 4*l.interval)
		err := c.Conn().PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+id, inbox.Subject, request)
		for i := 0; i < batch && err == nil; i++ {
			var m *nats.Msg
			if m, err = inbox.NextMsg(wiretest.Timeout); err != nil || m.Header.Get("Status") == "408" {
				break
			}
			seq++
			if meta, _ := m.Metadata(); meta == nil || meta.Sequence != (nats.SequencePair{Consumer: seq, Stream: seq}) {
				return fmt.Errorf("got %s %v, want sequence %d", m.Reply, m.Header, seq)
			}
			if i == 0 {
				err = m.AckSync(nats.AckWait(wiretest.Timeout))
			} else {
				err = m.Ack()
			}
		}
		return err
	})
	l.checks = append(l.checks, func() {
		if info, err := consumer.Info(context.Background()); err != nil || info.AckFloor.Stream != seq {
			l.t.Errorf("%s has got %d messages: %+v, %v", id, seq, info, err)
		}
	})
}

func (l *load) addKey(c js.JetStream, bucket, key string) {
	kv, err := c.KeyValue(context.Background(), bucket)
	check(l.t, err)
	watcher, err := kv.Watch(l.watching, key, js.UpdatesOnly())
	check(l.t, err)
	var revision uint64
	l.repeat("key "+key, func(ctx context.Context, _ int) error {
		ack, err := c.Publish(ctx, "$KV."+bucket+"."+key, nil, js.WithExpectLastSequencePerSubject(revision), js.WithRetryAttempts(0))
		if err != nil {
			return err
		}
		revision = ack.Sequence
		if got, err := kv.Get(ctx, key); err != nil || got.Revision() != revision {
			return fmt.Errorf("got %v, %v, want revision %d", got, err, revision)
		}
		select {
		case got := <-watcher.Updates():
			if got.Revision() != revision {
				return fmt.Errorf("the watcher got %v, want revision %d", got, revision)
			}
			return nil
		case <-time.After(wiretest.Timeout):
			return nats.ErrTimeout
		}
	})
}

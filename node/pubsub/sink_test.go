package pubsub

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shoal/wire/wiretest"
)

// testSink keeps the last piece that it has taken.
type testSink struct {
	last           []byte
	takes, pending atomic.Int64
}

func (s *testSink) Take(b []byte) {
	s.last = append(s.last[:0], b...)
	s.takes.Add(1)
}

func (s *testSink) Pending() int { return int(s.pending.Load()) }

// newSink returns a sink that subscribes to subjects in the global account.
func newSink(t testing.TB, b *Broker, subjects ...string) *testSink {
	s := new(testSink)
	l := newLocal(t, b, LocalOptions{Account: GlobalAccount, Sink: s})
	for _, subject := range subjects {
		_, err := l.Subscribe(LocalSubscription{Subject: subject})
		check(t, err)
	}
	return s
}

func TestSinkTakesOneRead(t *testing.T) {
	b := newBroker(t, Options{})
	s := newSink(t, b, "a", "b")
	newSink(t, b, "a") // puts s into two receiver sets
	p, _ := dial(t, b, wiretest.ConnectQuiet+"PUB a 1\r\n1\r\nHPUB b r 12 13\r\nNATS/1.0\r\n\r\n2\r\nPUB a 1\r\n3\r\n")
	p.Sync()
	want := "MSG a 1 1\r\n1\r\nHMSG b 2 r 12 13\r\nNATS/1.0\r\n\r\n2\r\nMSG a 1 1\r\n3\r\n"
	if n := s.takes.Load(); n != 1 || string(s.last) != want {
		t.Errorf("%d pieces, the last is %q", n, s.last)
	}
}

func TestSinkSlowsPublishers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		b := newBroker(t, Options{MaxPending: limit})
		s := newSink(t, b, "a")
		p, _ := login(t, b, "", "")
		for i, pending := range []int64{limit / 2, limit, 100 * limit, 0} {
			s.pending.Store(pending)
			start := time.Now()
			p.Send("PUB a 0\r\n\r\n")
			p.Sync()
			p.Sync() // the pause follows the batch
			if paused := time.Since(start) > 0; paused != (pending >= limit) || s.takes.Load() != int64(i+1) {
				t.Errorf("with %d bytes pending: paused %v, %d messages taken", pending, paused, s.takes.Load())
			}
		}
	})
}

const batchSize = 100

// readIntoSink returns a function that executes a read with batchSize messages for a sink.
func readIntoSink(t testing.TB) (run func(), sinks []*testSink) {
	b := newBroker(t, Options{})
	return repeatRead(t, newClient(b, newDevNull(t)), 128, batchSize), []*testSink{newSink(t, b, "subject.>")}
}

// publishReplies returns a function that publishes batchSize replies for ten receivers. It cycles through so many
// inboxes that practically none is cached.
func publishReplies(t testing.TB) (run func(), sinks []*testSink) {
	b := newBroker(t, Options{})
	for i := range 10 {
		sinks = append(sinks, newSink(t, b, fmt.Sprintf("_INBOX.%d.*", i)))
	}
	messages := make([]Message, 500*batchSize)
	for i := range messages {
		messages[i] = Message{Subject: fmt.Sprintf("_INBOX.%d.%d", i%len(sinks), i), Payload: []byte(`{"seq":1}`)}
	}
	l, next := newLocal(t, b, LocalOptions{Account: GlobalAccount}), 0
	return func() {
		if n, err := l.Publish(messages[next : next+batchSize]...); n != batchSize {
			t.Fatalf("%d messages delivered: %v", n, err)
		}
		next = (next + batchSize) % len(messages)
	}, sinks
}

var localBatches = map[string]func(testing.TB) (func(), []*testSink){"sink": readIntoSink, "replies": publishReplies}

func TestLocalBatchIsOneWriteWithoutAllocs(t *testing.T) {
	for name, setUp := range localBatches {
		t.Run(name, func(t *testing.T) {
			run, sinks := setUp(t)
			const runs = 100
			if got := testing.AllocsPerRun(runs, run); got >= 1 && !raceEnabled {
				t.Errorf("%v allocations per batch", got)
			}
			for _, s := range sinks {
				if n := s.takes.Load(); n != runs+1 || bytes.Count(s.last, []byte("MSG ")) != batchSize/len(sinks) {
					t.Errorf("%d writes for %d batches, the last is %q", n, runs+1, s.last)
				}
			}
		})
	}
}

func BenchmarkLocal(b *testing.B) {
	for name, setUp := range localBatches {
		b.Run(name, func(b *testing.B) {
			run, _ := setUp(b)
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batchSize), "ns/message")
		})
	}
}

package streams

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"shoal/streams/api"
)

// load describes publishes on a real disk.
type load struct {
	size, window, streams, subjects int
	config                          api.StreamConfig
}

func (l load) open(b *testing.B) *rig {
	r := newRig(b, 1, Options{Dir: b.TempDir(), SealSize: 32 << 20})
	for i := range l.streams {
		l.config.Name = strconv.Itoa(i)
		r.create(l.config)
	}
	return r
}

func (l load) run(r *rig, n int) {
	streams, acks := r.Streams("A"), make(chan int, l.window)
	p := r.NewPublisher(func(results []Result) {
		if err := results[0].Err; err != nil {
			r.t.Error(err)
		}
		acks <- len(results)
	})
	m := Pub{Subject: []byte("bench."), Reply: []byte("_INBOX.abcdefgh.12345678"), Payload: make([]byte, l.size)}
	for sent, acked := 0, 0; acked < n; acked += <-acks {
		for ; sent < min(n, acked+l.window); sent++ {
			m.Subject = strconv.AppendInt(m.Subject[:6], int64(sent)*7919%int64(l.subjects), 10)
			if err := p.Add(streams[sent%len(streams)], &m); err != nil {
				r.t.Fatal(err)
			}
		}
		p.Flush()
	}
}

func BenchmarkPublish(b *testing.B) {
	for _, c := range []struct {
		name string
		load
	}{
		{"single", load{128, 1, 1, 1, api.StreamConfig{}}},
		{"window256", load{128, 256, 1, 1, api.StreamConfig{}}},
		{"window4096", load{128, 4096, 1, 1, api.StreamConfig{}}},
		{"100streams", load{128, 4096, 100, 1, api.StreamConfig{}}},
		{"1KiB", load{1 << 10, 256, 1, 1, api.StreamConfig{}}},
		{"16KiB", load{16 << 10, 256, 1, 1, api.StreamConfig{}}},
		{"100000keys", load{128, 4096, 1, 100_000, api.StreamConfig{MaxMsgsPerSubject: 1, Discard: api.DiscardNew}}},
		{"memory", load{128, 4096, 1, 1, api.StreamConfig{Storage: api.StorageMemory, MaxMsgs: 100_000}}},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := c.open(b)
			b.ReportAllocs()
			b.ResetTimer()
			c.run(r, b.N)
			b.ReportMetric(r.Stats().SyncSeconds.Sum*1e9/float64(b.N), "sync-ns/op")
		})
	}
}

// benchmarkRestart measures a start as after a crash, because Close does not seal.
func benchmarkRestart(b *testing.B, r *rig) {
	for b.Loop() {
		r.Close()
		check(b, r.open())
	}
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	b.ReportMetric(float64(stats.HeapAlloc)/(1<<20), "heap-MiB")
}

func benchmarkCursor(b *testing.B, s *Stream, o CursorOptions) {
	var batch Batch
	for b.Loop() {
		c, err := s.NewCursor(o)
		for pending := uint64(1); pending > 0 && err == nil; {
			pending, err = c.Read(&batch, 500, 0)
		}
		check(b, err)
		c.Close()
	}
}

func Benchmark5MillionMessages(b *testing.B) {
	l := load{size: 128, window: 4096, streams: 1, subjects: 1}
	r := l.open(b)
	l.run(r, 5_000_000)
	b.Run("restart", func(b *testing.B) { benchmarkRestart(b, r) })
	b.Run("read", func(b *testing.B) { benchmarkCursor(b, r.Stream("A", "0"), CursorOptions{}) })
}

func Benchmark100000Keys(b *testing.B) {
	l := load{128, 4096, 1, 100_000, api.StreamConfig{MaxMsgsPerSubject: 5}}
	r := l.open(b)
	l.run(r, 700_000)
	s := r.Stream("A", "0")
	b.Run("watch", func(b *testing.B) {
		benchmarkCursor(b, s, CursorOptions{Filters: []string{"bench.>"}, LastPerSubjectUpTo: 700_000})
	})
	b.Run("get", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			if _, err := s.Last("bench." + strconv.Itoa(i%100_000)); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func Benchmark100000Consumers(b *testing.B) {
	r := load{streams: 2000}.open(b)
	for _, s := range r.Streams("A") {
		for i := range 50 {
			name := fmt.Sprint("consumer", i)
			s.PutConsumer(name, &api.ConsumerConfig{Durable: name, Name: name, AckPolicy: api.AckExplicit}, time.Time{}, Position{}, nil)
		}
	}
	r.do(r.Stream("A", "0").Barrier)
	benchmarkRestart(b, r)
}

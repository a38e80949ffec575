package streams

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"shoal/streams/api"
	"shoal/streams/disk/disktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is an engine on a simulated disk.
type rig struct {
	*Engine
	t       testing.TB
	disk    *disktest.Disk
	options Options
}

// simulate runs a test in fake time, where sleeping is exact and free.
func simulate(t *testing.T, opts Options, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) { test(t, newRig(t, 1, opts)) })
}

func newRig(t testing.TB, seed uint64, opts Options) *rig {
	if opts.SealSize == 0 {
		opts.SealSize = 64 << 10
	}
	r := &rig{t: t, disk: disktest.New(seed), options: opts}
	check(t, r.open())
	t.Cleanup(func() { r.Close() })
	return r
}

func (r *rig) open() error {
	if r.options.Dir == "" {
		r.options.FS = r.disk.FS()
	}
	e, err := Open(r.options)
	if err == nil {
		r.Engine = e
	}
	return err
}

func (r *rig) powerCut() {
	r.t.Helper()
	r.disk.PowerCut()
	r.Close()
	check(r.t, r.open())
}

func (r *rig) do(propose func(done func(Result))) Result {
	r.t.Helper()
	result := Wait(propose)
	if result.Err != nil {
		r.t.Fatal(result.Err, r.Err())
	}
	return result
}

func (r *rig) create(config api.StreamConfig) *Stream {
	r.t.Helper()
	return r.do(func(done func(Result)) { r.CreateStream("A", &config, time.Time{}, done) }).Stream
}

// publish stores a message and waits for the result. Headers are given as "Name: value", without "Nats-".
func (r *rig) publish(s *Stream, subject, payload string, headers ...string) Result {
	m := Pub{Subject: []byte(subject), Reply: []byte("reply"), Payload: []byte(payload)}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		m.Header = api.AppendHeader(m.Header, "Nats-"+name, value)
	}
	return Wait(func(done func(Result)) {
		p := r.NewPublisher(func(results []Result) { done(results[0]) })
		if err := p.Add(s, &m); err != nil {
			done(Result{Err: err})
		}
		p.Flush()
	})
}

func payloadOf(seq uint64) string { return strings.Repeat(fmt.Sprintf("%07d ", seq), 375) }

// fill publishes n messages of 3,000 bytes on the subjects "s.0" to "s.9".
func (r *rig) fill(s *Stream, n int) {
	r.t.Helper()
	for range n {
		seq := s.State().LastSeq + 1
		if result := r.publish(s, fmt.Sprint("s.", seq%10), payloadOf(seq)); result.Seq != seq {
			r.t.Fatalf("message %d: %+v, %v", seq, result, r.Err())
		}
		synctest.Wait()
	}
}

// verify checks that the stream has n intact messages from fill.
func (r *rig) verify(name string, n int) {
	r.t.Helper()
	r.verifyStream(r.Stream("A", name), n)
}

func (r *rig) verifyStream(s *Stream, n int) {
	r.t.Helper()
	var b Batch
	check(r.t, s.Read(&b, nil, 0, 0, 0))
	equal(r.t, len(b.Msgs), n)
	for _, m := range b.Msgs {
		if string(m.Payload) != payloadOf(m.Seq) || m.Subject != fmt.Sprint("s.", m.Seq%10) {
			r.t.Fatalf("message %d is %s %.20q", m.Seq, m.Subject, m.Payload)
		}
	}
}

// pass lets fake time pass, and waits until the engine is idle.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func codeOf(r Result) api.Code {
	if r.Err == nil {
		return 0
	}
	return r.Err.Code
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

// clone returns an unopened rig with a copy of the disk.
func (r *rig) clone() *rig {
	c := &rig{t: r.t, disk: disktest.New(1), options: r.options}
	for _, name := range r.names() {
		c.disk.Put(name, r.disk.Bytes(name))
	}
	return c
}

func (r *rig) names() []string {
	names, err := r.disk.FS().List()
	check(r.t, err)
	return names
}

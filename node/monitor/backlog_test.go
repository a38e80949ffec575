package monitor

import (
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"
)

// reader is a fake HTTP client. It reads one chunk for each receive from more.
type reader struct {
	header http.Header
	read   int // bytes
	more   chan struct{}
	once   sync.Once
	cut    chan struct{} // closed by a deadline in the past
	// deadlines records the deadline of each chunk.
	deadlines []time.Time
}

func newReader() *reader {
	return &reader{header: make(http.Header), more: make(chan struct{}), cut: make(chan struct{})}
}

func (r *reader) Header() http.Header { return r.header }

func (r *reader) WriteHeader(int) {}

func (r *reader) SetWriteDeadline(at time.Time) error {
	if at.Before(time.Now()) {
		r.once.Do(func() { close(r.cut) })
		return nil
	}
	r.deadlines = append(r.deadlines, at)
	return nil
}

func (r *reader) Write(b []byte) (int, error) {
	select {
	case <-r.more:
		r.read += len(b)
		return len(b), nil
	case <-r.cut:
		return 0, errors.New("deadline exceeded")
	}
}

// TestDeadlinePerChunk checks that the deadline is extended while the client keeps reading.
func TestDeadlinePerChunk(t *testing.T) {
	var b backlog
	r := newReader()
	close(r.more)
	const size = 10*largeResponse + 1
	b.write(r, "a", http.StatusOK, make([]byte, size))
	if r.read != size || len(r.deadlines) != 11 {
		t.Errorf("%d bytes with %d deadlines", r.read, len(r.deadlines))
	}
	if b.size != 0 || len(b.responses) != 0 {
		t.Errorf("afterwards there are %d bytes in %d responses", b.size, len(b.responses))
	}
}

// TestLargestBacklogIsAborted checks which response is aborted when the backlog is full.
func TestLargestBacklogIsAborted(t *testing.T) {
	var b backlog
	var running sync.WaitGroup
	body := make([]byte, maxBacklog/8)
	begin := func(host string) *reader {
		t.Helper()
		r := newReader()
		before := b.count()
		running.Go(func() { b.write(r, host, http.StatusOK, body) })
		for deadline := time.Now().Add(testTimeout); b.count() == before; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the response did not start")
			}
		}
		return r
	}
	first := begin("honest")
	greedy := []*reader{begin("greedy"), begin("greedy"), begin("greedy")}
	second := begin("honest")
	for range 3 {
		greedy = append(greedy, begin("greedy"))
	}
	last := newReader()
	running.Go(func() { b.write(last, "honest", http.StatusOK, body) })
	<-greedy[0].cut
	for _, r := range append(greedy[1:], first, second, last) {
		select {
		case <-r.cut:
			t.Error("aborted a newer response, or one of the host with the smaller backlog")
		default:
		}
		close(r.more)
	}
	running.Wait()
	if last.read != len(body) || b.size != 0 {
		t.Errorf("the last client read %d bytes, and %d are left", last.read, b.size)
	}
}

func (b *backlog) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.responses)
}

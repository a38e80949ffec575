package loadtest

import (
	"sync/atomic"
	"time"
)

// clock measures the nanoseconds since the start of a run.
type clock struct{ zero time.Time }

func (c clock) now() int64 { return int64(time.Since(c.zero)) }

// waitTimer accumulates the time that one goroutine spends waiting. Other goroutines may read it
// concurrently.
type waitTimer struct {
	total atomic.Int64
	since atomic.Int64 // when the current wait began; 0 if there is none
}

func (w *waitTimer) begin(now int64) { w.since.CompareAndSwap(0, now) }

func (w *waitTimer) end(now int64) {
	if since := w.since.Swap(0); since != 0 {
		w.total.Add(now - since)
	}
}

// at returns the total wait time up to now, including a wait in progress.
func (w *waitTimer) at(now int64) int64 {
	total := w.total.Load()
	if since := w.since.Load(); since != 0 && now > since {
		total += now - since
	}
	return total
}

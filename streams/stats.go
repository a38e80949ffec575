package streams

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Stats describes an engine's store. Memory streams do not appear in it.
type Stats struct {
	Syncs       uint64        // writes to the journal since Open
	SyncSeconds Histogram     // duration of each
	BatchSize   Histogram     // records in each write that had any
	Stalled     time.Duration // age of the write in progress, or 0
	QueuedBytes int           // proposals that wait for the next write

	JournalBytes int64  // size of the journal's files
	WrittenBytes uint64 // written to the journal since Open
	Files        int    // sealed files
	FileBytes    int64
	Seals        uint64 // completed since the store was created

	Full    bool     // publishes are refused for lack of disk space
	Damaged []string // paths of sealed files that failed a check

	Healed     uint64 // damaged or missing files that were fetched from other replicas
	Mismatches uint64 // sealed files whose hash differed between replicas, which means a bug or faulty hardware
}

// Histogram is a distribution in the form that Prometheus uses.
type Histogram struct {
	Count   uint64
	Sum     float64
	Buckets map[float64]uint64 // cumulative counts by upper bound
}

const numBuckets = 12

var (
	syncBounds  = [numBuckets]float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .1, .25, 1, 10}
	batchBounds = [numBuckets]float64{1, 2, 4, 8, 16, 32, 64, 128, 256, 1024, 4096, 16384}
)

type histogram struct {
	counts [numBuckets + 1]uint64
	sum    float64
}

func (h *histogram) observe(bounds []float64, v float64) {
	i, _ := slices.BinarySearch(bounds, v)
	h.counts[i]++
	h.sum += v
}

func (h *histogram) export(bounds []float64) Histogram {
	out := Histogram{Sum: h.sum, Buckets: map[float64]uint64{}}
	for i, n := range h.counts {
		if out.Count += n; i < len(bounds) {
			out.Buckets[bounds[i]] = out.Count
		}
	}
	return out
}

// meter measures the writes to the journal, and counts repairs.
type meter struct {
	healed, mismatches atomic.Uint64

	mu             sync.Mutex // guards the fields below
	syncs, batches histogram
}

func (m *meter) addSync(took time.Duration, records int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.syncs.observe(syncBounds[:], took.Seconds())
	if records > 0 {
		m.batches.observe(batchBounds[:], float64(records))
	}
}

// Stats returns the current statistics.
func (e *Engine) Stats() Stats {
	j, m := e.journal.Stats(), &e.meter
	s := Stats{JournalBytes: j.Size, WrittenBytes: j.Written, Healed: m.healed.Load(), Mismatches: m.mismatches.Load()}
	for _, r := range e.Replicas()[FileGroup:] {
		s.QueuedBytes += r.queue.queued()
		s.Full = s.Full || r.queue.frugal.Load()
		if since := r.busySince.Load(); since != nil {
			s.Stalled = max(s.Stalled, time.Since(*since))
		}
		if a := r.archive.Load(); a != nil {
			a.addStats(&s)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s.SyncSeconds, s.BatchSize = m.syncs.export(syncBounds[:]), m.batches.export(batchBounds[:])
	s.Syncs = s.SyncSeconds.Count
	return s
}

package streams

import (
	"slices"
	"sync"
	"time"

	"shoal/streams/api"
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

// meter measures the writes to the journal.
type meter struct {
	mu             sync.Mutex // guards the fields below
	since          time.Time  // start of the round in progress
	syncs, batches histogram
}

// setBusy notes the start of a round, or its end if since is zero.
func (m *meter) setBusy(since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since = since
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
	r, m := e.replicas[api.StorageFile], &e.meter
	j := r.store.journal.Stats()
	s := Stats{QueuedBytes: r.queue.queued(), JournalBytes: j.Size, WrittenBytes: j.Written, Full: r.queue.frugal.Load()}
	r.store.archive.addStats(&s)
	m.mu.Lock()
	defer m.mu.Unlock()
	s.SyncSeconds, s.BatchSize = m.syncs.export(syncBounds[:]), m.batches.export(batchBounds[:])
	if s.Syncs = s.SyncSeconds.Count; !m.since.IsZero() {
		s.Stalled = time.Since(m.since)
	}
	return s
}

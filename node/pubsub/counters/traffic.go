package counters

import "sync/atomic"

// Traffic counts messages, payload bytes, and pauses of the reader.
type Traffic struct {
	InMsgs   uint64 `state:"1"`
	InBytes  uint64 `state:"2"`
	OutMsgs  uint64 `state:"3"`
	OutBytes uint64 `state:"4"`
	Stalls   uint64 `state:"5"`
}

// Add adds o to t.
func (t *Traffic) Add(o Traffic) {
	t.InMsgs += o.InMsgs
	t.InBytes += o.InBytes
	t.OutMsgs += o.OutMsgs
	t.OutBytes += o.OutBytes
	t.Stalls += o.Stalls
}

// Subtract subtracts o from t. The counters may wrap around.
func (t *Traffic) Subtract(o Traffic) {
	t.InMsgs -= o.InMsgs
	t.InBytes -= o.InBytes
	t.OutMsgs -= o.OutMsgs
	t.OutBytes -= o.OutBytes
	t.Stalls -= o.Stalls
}

// Sent counts a message of the given size for several receivers.
func (t *Traffic) Sent(receivers, size int) {
	t.OutMsgs += uint64(receivers)
	t.OutBytes += uint64(receivers * size)
}

// Totals are the summed statistics of many connections.
type Totals struct {
	Traffic  `state:"4"`
	FanOut   Histogram `state:"1"`
	Batch    Histogram `state:"2"`
	Resolved uint64    `state:"3"` // cache misses
}

// Shared is traffic that many readers add to, once per batch.
type Shared struct {
	InMsgs, InBytes, OutMsgs, OutBytes atomic.Uint64
}

// Load returns the current counts.
func (s *Shared) Load() Traffic {
	return Traffic{InMsgs: s.InMsgs.Load(), InBytes: s.InBytes.Load(), OutMsgs: s.OutMsgs.Load(), OutBytes: s.OutBytes.Load()}
}

// Take adds t and resets it.
func (s *Shared) Take(t *Traffic) {
	if t.InMsgs > 0 {
		s.InMsgs.Add(t.InMsgs)
		s.InBytes.Add(t.InBytes)
	}
	if t.OutMsgs > 0 {
		s.OutMsgs.Add(t.OutMsgs)
		s.OutBytes.Add(t.OutBytes)
	}
	*t = Traffic{}
}

// Count adds a connection. r may be nil.
func (t *Totals) Count(traffic Traffic, r *Reader) {
	t.Add(traffic)
	if r != nil {
		t.FanOut.add(&r.fanOut)
		t.Batch.add(&r.batch)
		t.Resolved += r.resolved.Load()
	}
}

// Merge adds o to t.
func (t *Totals) Merge(o *Totals) {
	t.Traffic.Add(o.Traffic)
	t.FanOut.merge(&o.FanOut)
	t.Batch.merge(&o.Batch)
	t.Resolved += o.Resolved
}

// Reader holds the statistics of one connection's input. Only its reader updates it, once per batch, so
// counting costs a few uncontended stores.
type Reader struct {
	fanOut   atomicHistogram // receivers per message
	batch    atomicHistogram // messages per batch
	resolved atomic.Uint64
}

// AddBatch counts a batch of n messages with the given number of cache misses, and resets fanOut.
func (r *Reader) AddBatch(n int, misses uint64, fanOut *Samples) {
	r.fanOut.take(fanOut)
	var size Samples
	size.Add(n)
	r.batch.take(&size)
	increase(&r.resolved, misses)
}

package counters

import (
	"math/bits"
	"sync/atomic"
)

// numBuckets covers the upper bounds 0, 1, 2, 4 and so on to 16384, and one bucket for larger values.
const numBuckets = 17

// Bounds returns the upper bound of every bucket of a [Histogram] except the last.
func Bounds() []float64 {
	bounds := make([]float64, numBuckets-1)
	for i := range bounds[1:] {
		bounds[i+1] = float64(int(1) << i)
	}
	return bounds
}

func bucketOf(n int) int {
	if n == 0 {
		return 0
	}
	return min(1+bits.Len(uint(n-1)), numBuckets-1)
}

// atomicHistogram is a histogram with one writer and any number of readers.
type atomicHistogram struct {
	buckets  [numBuckets]atomic.Uint64
	sum, max atomic.Uint64
}

// Samples collects the values of one batch without synchronization.
type Samples struct {
	buckets [numBuckets]uint32
	sum     uint64
	max     int
}

// Add records a value.
func (c *Samples) Add(n int) {
	c.buckets[bucketOf(n)]++
	c.sum += uint64(n)
	c.max = max(c.max, n)
}

// take adds the values of c and empties it.
func (h *atomicHistogram) take(c *Samples) {
	for i, n := range &c.buckets {
		if n > 0 {
			increase(&h.buckets[i], uint64(n))
		}
	}
	increase(&h.sum, c.sum)
	if uint64(c.max) > h.max.Load() {
		h.max.Store(uint64(c.max))
	}
	*c = Samples{}
}

// increase adds to a counter that has only one writer.
func increase(n *atomic.Uint64, by uint64) { n.Store(n.Load() + by) }

// Histogram is a distribution of non-negative integers.
type Histogram struct {
	// Buckets count the values per range, see [Bounds]. They are not cumulative.
	Buckets [numBuckets]uint64 `state:"1"`
	// Sum is the sum of all values, and Most the largest.
	Sum  uint64 `state:"2"`
	Most uint64 `state:"3"`
}

// Count returns the number of values.
func (h *Histogram) Count() (n uint64) {
	for _, b := range h.Buckets {
		n += b
	}
	return n
}

func (h *Histogram) add(o *atomicHistogram) {
	for i := range h.Buckets {
		h.Buckets[i] += o.buckets[i].Load()
	}
	h.Sum += o.sum.Load()
	h.Most = max(h.Most, o.max.Load())
}

func (h *Histogram) merge(o *Histogram) {
	for i, n := range o.Buckets {
		h.Buckets[i] += n
	}
	h.Sum += o.Sum
	h.Most = max(h.Most, o.Most)
}

package loadtest

import (
	"sync"
	"sync/atomic"
)

// tracker records which messages from a range of publishers have arrived at one subscriber, one queue group
// or one requester.
type tracker struct {
	first int // the publisher at index 0 of the slices
	// arrived counts the distinct messages from each publisher.
	arrived []atomic.Uint64
	// wake is called when new messages from a publisher have arrived.
	wake func(publisher int)
	// noResponders is set when the server replies with status 503.
	noResponders atomic.Bool
	// unprobed is the number of publishers whose probe has not arrived.
	unprobed atomic.Int64

	mu         sync.Mutex // guards the fields below
	sets       []seqSet
	probed     []bool
	duplicated uint64
	reordered  uint64
	fresh      []uint64 // new messages per publisher in the current batch
	touched    []int    // indexes of the non-zero elements of fresh
}

func newTracker(first, publishers int, wake func(int)) *tracker {
	tr := &tracker{
		first:   first,
		arrived: make([]atomic.Uint64, publishers),
		wake:    wake,
		sets:    make([]seqSet, publishers),
		probed:  make([]bool, publishers),
		fresh:   make([]uint64, publishers),
	}
	tr.unprobed.Store(int64(publishers))
	return tr
}

// covers reports whether publisher is in the tracked range.
func (tr *tracker) covers(publisher int) bool {
	return publisher >= tr.first && publisher-tr.first < len(tr.arrived)
}

// add records a batch of messages by their stamp keys. The messages in late arrived after a higher sequence
// number from the same publisher, so they are reordered or duplicated.
func (tr *tracker) add(keys, late []uint64) {
	if len(keys) == 0 && len(late) == 0 {
		return
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for _, key := range keys {
		tr.record(key)
	}
	for _, key := range late {
		if tr.record(key) {
			tr.reordered++
		}
	}
	for _, i := range tr.touched {
		tr.arrived[i].Add(tr.fresh[i])
		tr.fresh[i] = 0
		tr.wake(tr.first + i)
	}
	tr.touched = tr.touched[:0]
}

// record records one message and reports whether it is new.
func (tr *tracker) record(key uint64) bool {
	i := keyPublisher(key) - tr.first
	if !tr.sets[i].add(key & low48) {
		tr.duplicated++
		return false
	}
	if tr.fresh[i] == 0 {
		tr.touched = append(tr.touched, i)
	}
	tr.fresh[i]++
	return true
}

// recordProbe records a probe from publisher.
func (tr *tracker) recordProbe(publisher int) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if i := publisher - tr.first; !tr.probed[i] {
		tr.probed[i] = true
		tr.unprobed.Add(-1)
	}
}

// hasProbe reports whether a probe from publisher has arrived.
func (tr *tracker) hasProbe(publisher int) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.probed[publisher-tr.first]
}

// faults returns the numbers of duplicated and reordered messages.
func (tr *tracker) faults() (duplicated, reordered uint64) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.duplicated, tr.reordered
}

// total returns the number of distinct messages that have arrived.
func (tr *tracker) total() uint64 {
	sum := uint64(0)
	for i := range tr.arrived {
		sum += tr.arrived[i].Load()
	}
	return sum
}

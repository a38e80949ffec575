package main

import (
	"slices"
	"sync"
	"time"
)

// published records the send times of one publisher's messages, by sequence number.
type published struct {
	mu    sync.Mutex // guards times
	times []time.Time
}

// next returns the number of a message that is published now.
func (p *published) next(now time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.times = append(p.times, now)
	return len(p.times) - 1
}

func (p *published) all() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.times
}

// received records the messages that one subscriber received.
type received struct {
	steps *steps

	mu     sync.Mutex // guards the fields below
	counts [][]uint8  // deliveries, by publisher and sequence number
	total  int
	last   time.Time
	gaps   []time.Duration // the longest gap between messages, by the step in which it ended
}

func newReceived(publishers int, s *steps) *received {
	return &received{steps: s, counts: make([][]uint8, publishers)}
}

func (r *received) message(publisher, number int, now time.Time) {
	step := r.steps.at(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.counts[publisher]) <= number {
		r.counts[publisher] = append(r.counts[publisher], 0)
	}
	r.counts[publisher][number]++
	r.total++
	if step >= 0 {
		for len(r.gaps) <= step {
			r.gaps = append(r.gaps, 0)
		}
		r.gaps[step] = max(r.gaps[step], now.Sub(r.last))
	}
	r.last = now
}

// count returns the number of messages received.
func (r *received) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.total
}

// silentPublisher returns the index of a publisher from which no message has arrived, or -1.
func (r *received) silentPublisher() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.IndexFunc(r.counts, func(c []uint8) bool { return len(c) == 0 })
}

// request is the outcome of one request.
type request struct {
	requester int
	sent      time.Time
	took      time.Duration
	err       error
}

// requests records the outcomes of all requests.
type requests struct {
	mu   sync.Mutex // guards list
	list []request
}

func (r *requests) add(one request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, one)
}

func (r *requests) all() []request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.list
}

package consumer

import (
	"log/slog"
	"math"
	"runtime"
	"sync"
	"time"

	"shoal/node/pubsub"
)

// Pool runs the consumers of a node on a fixed number of goroutines.
type Pool struct {
	broker    *pubsub.Broker
	log       *slog.Logger
	onFailure func(error)
	epoch     time.Time
	workers   sync.WaitGroup
	spare     chan *turn // for API calls
	inboxes   sync.Pool

	mu         sync.Mutex // guards the rest, and the schedule of each consumer
	work       sync.Cond
	head, tail *Consumer
	closed     bool
}

// schedule is a consumer's place in the pool.
type schedule struct {
	next   *Consumer
	active bool // it is queued, or a worker has it
	woken  bool // it needs another turn
}

// NewPool starts the workers. It calls onFailure if a consumer panics.
func NewPool(broker *pubsub.Broker, log *slog.Logger, onFailure func(error)) *Pool {
	n := max(4, runtime.GOMAXPROCS(0)) // some may wait for the disk
	p := &Pool{broker: broker, log: log, onFailure: onFailure, epoch: time.Now(), spare: make(chan *turn, n)}
	p.work.L = &p.mu
	p.inboxes.New = func() any { return new(events) }
	for range n {
		p.spare <- &turn{out: broker.NewPusher()}
		p.workers.Go(func() {
			t := &turn{out: broker.NewPusher()}
			defer t.out.Close()
			for c := p.next(nil); c != nil; c = p.next(c) {
				t.run(c, (*turn).serve)
			}
		})
	}
	return p
}

// Close stops the workers. All consumers must be closed.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.work.Broadcast()
	p.workers.Wait()
	for range cap(p.spare) {
		(<-p.spare).out.Close()
	}
	close(p.spare)
}

// Wake schedules a turn. It never blocks.
func (c *Consumer) Wake() {
	p := c.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.schedule.woken = true; !c.schedule.active {
		p.enqueue(c)
		p.work.Signal()
	}
}

func (p *Pool) enqueue(c *Consumer) {
	if p.head == nil {
		p.head = c
	} else {
		p.tail.schedule.next = c
	}
	p.tail, c.schedule.active = c, true
}

// next releases a worker's previous consumer and waits for another one. It returns nil after Close.
func (p *Pool) next(previous *Consumer) *Consumer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if previous != nil {
		if previous.schedule.active = false; previous.schedule.woken {
			p.enqueue(previous)
		}
	}
	for p.head == nil && !p.closed {
		p.tail = nil
		p.work.Wait()
	}
	if p.closed {
		return nil
	}
	c := p.head
	p.head, c.schedule = c.schedule.next, schedule{active: true}
	return c
}

// instant is a time in Unix nanoseconds. It follows the monotonic clock, so setting the system's clock affects no
// timeout.
type instant int64

const never instant = math.MaxInt64

func (p *Pool) now() instant { return instant(p.epoch.UnixNano()).add(time.Since(p.epoch)) }

// add does not overflow, because clients choose the durations.
func (i instant) add(d time.Duration) instant { return i + min(instant(d), never-max(i, 0)) }

// wallTime converts i to the system's clock. It returns nil for 0.
func (p *Pool) wallTime(i instant) *time.Time {
	if i == 0 {
		return nil
	}
	now := time.Now()
	jump := (now.Round(0).Sub(p.epoch) - now.Sub(p.epoch)).Round(time.Second) // rounded, so that results repeat
	return new(time.Unix(0, int64(i)).Add(jump).UTC())
}

package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams"
)

// event wakes any number of goroutines. A goroutine calls next before it tests its condition.
type event struct{ waiters atomic.Pointer[chan struct{}] }

// next returns a channel that the next Wake closes.
func (e *event) next() <-chan struct{} {
	for {
		if c := e.waiters.Load(); c != nil {
			return *c
		}
		e.waiters.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

// Wake implements [streams.Waker].
func (e *event) Wake() {
	if c := e.waiters.Swap(nil); c != nil {
		close(*c)
	}
}

// turn is a lock that may be held during I/O.
type turn chan struct{}

func newTurn() turn { return make(turn, 1) }

func (t turn) take(ctx context.Context) error {
	select {
	case t <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t turn) release() { <-t }

// repeat runs step in the background until Close: now, after each event, and at the interval.
func (c *Cluster) repeat(e *event, interval time.Duration, step func()) {
	c.spawn(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for c.ctx.Err() == nil {
			next := e.next()
			step()
			select {
			case <-next:
			case <-ticker.C:
			case <-c.ctx.Done():
			}
		}
	})
}

// await waits for a condition on the view, the replicas or the status of nodes.
func (c *Cluster) await(ctx context.Context, isDone func() bool) error {
	return c.awaitEvent(ctx, &c.anyChanged, isDone)
}

func (c *Cluster) awaitEvent(ctx context.Context, e *event, isDone func() bool) error {
	for next := e.next(); !isDone(); next = e.next() {
		select {
		case <-next:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.ctx.Done():
			return streams.ErrClosed
		}
	}
	return nil
}

// awaitFor is await with a time limit. It reports whether the condition came true.
func (c *Cluster) awaitFor(ctx context.Context, limit time.Duration, isDone func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return c.await(ctx, isDone) == nil
}

// pause waits for the duration, and reports false if ctx ends or the node closes first.
func (c *Cluster) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-c.ctx.Done():
	}
	return false
}

// until returns a context that also ends when a condition on the topology comes true.
func (c *Cluster) until(ctx context.Context, isOver func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		c.awaitEvent(ctx, &c.topologyChanged, isOver)
		cancel()
	})
	return ctx, func() {
		cancel()
		watcher.Wait()
	}
}

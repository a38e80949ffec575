package cluster

import (
	"context"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/catalog"
)

// jobKey names something that the leader of a group keeps in line with the catalog.
type jobKey struct {
	kind  jobKind
	group uint32
	name  catalog.Name // of a streamJob
}

type jobKind uint8

const (
	streamJob jobKind = iota
	membersJob
	drainJob
)

// jobs owns the node's goroutines. A job has at most one, which repeats it until it succeeds.
type jobs struct {
	goroutines sync.WaitGroup

	mu      sync.Mutex // guards the fields below and the waiters of each job
	running map[jobKey]*job
	closed  bool
}

type job struct {
	again   chan struct{}
	waiters []chan<- error // for the next attempt
}

func (j *jobs) init() { j.running = map[jobKey]*job{} }

func (j *jobs) wait() {
	j.mu.Lock()
	j.closed = true
	j.mu.Unlock()
	j.goroutines.Wait()
}

// spawn runs f on a goroutine that Close waits for. After Close, it does nothing.
func (c *Cluster) spawn(f func()) {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	if !c.jobs.closed {
		c.jobs.goroutines.Go(f)
	}
}

// wakeJob asks for another attempt at a job. Unless result is nil, it gets the outcome.
func (c *Cluster) wakeJob(key jobKey, result chan<- error) {
	c.jobs.mu.Lock()
	defer c.jobs.mu.Unlock()
	if c.jobs.closed {
		return
	}
	j := c.jobs.running[key]
	if j == nil {
		j = &job{again: make(chan struct{}, 1)}
		c.jobs.running[key] = j
		c.jobs.goroutines.Go(func() { c.runJob(key, j) })
	}
	if result != nil {
		j.waiters = append(j.waiters, result)
	}
	if len(j.again) == 0 {
		j.again <- struct{}{}
	}
}

// doJob waits for an attempt that begins after the call.
func (c *Cluster) doJob(ctx context.Context, key jobKey) error {
	result := make(chan error, 1)
	c.wakeJob(key, result)
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.ctx.Done():
		return streams.ErrClosed
	}
}

func (c *Cluster) runJob(key jobKey, j *job) {
	for isDone := false; !isDone; {
		select {
		case <-j.again:
		case <-time.After(tickInterval):
		case <-c.ctx.Done():
			return
		}
		c.jobs.mu.Lock()
		waiters := j.waiters
		j.waiters = nil
		c.jobs.mu.Unlock()

		err := c.attemptJob(key)
		for _, w := range waiters {
			w <- err
		}

		c.jobs.mu.Lock()
		if isDone = err == nil && len(j.again) == 0; isDone {
			delete(c.jobs.running, key)
		}
		c.jobs.mu.Unlock()
	}
}

func (c *Cluster) attemptJob(key jobKey) error {
	r := c.leading(key.group)
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, stepTimeout)
	defer cancel()
	switch key.kind {
	case membersJob:
		return c.reconcileMembers(ctx, r)
	case drainJob:
		return c.drainGroup(ctx, r)
	}
	return c.reconcileStream(ctx, r, key.name)
}

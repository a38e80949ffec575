package streams

import (
	"context"
	"fmt"

	"shoal/streams/state"
)

// Format grows whenever an engine writes something to its store that earlier ones cannot read.
const Format = 1

// Memory receives the local memory streams of another engine, for [Options.Memory]. Only one engine can use it.
type Memory struct {
	copy  state.Copy
	state *state.State
}

// Add takes a part from [Engine.CopyMemory].
func (m *Memory) Add(part []byte) error { return asMemoryError(m.copy.Add(part)) }

// Finish takes the image from [Engine.Suspend].
func (m *Memory) Finish(image []byte) (err error) {
	m.state, err = m.copy.Finish(image)
	return asMemoryError(err)
}

func asMemoryError(err error) error {
	if err != nil {
		return fmt.Errorf("read the memory streams: %w", err)
	}
	return nil
}

// Copier remembers what [Engine.CopyMemory] has sent.
type Copier = state.Copier

// CopyMemory sends the messages of the local memory streams, which stay in use. send must not keep its argument.
func (e *Engine) CopyMemory(send func(part []byte) error) (*Copier, error) {
	const passes, partSize = 2, 256 << 10 // the second pass sends what has arrived during the first
	m := e.Replica(MemoryGroup).machine
	copier := m.state.NewCopier()
	for range passes {
		m.with(copier.BeginPass)
		for part := []byte{}; part != nil; {
			err := m.query(func() error { part = copier.Part(part, partSize); return nil })
			if err == nil && part != nil {
				err = send(part)
			}
			if err != nil {
				return nil, fmt.Errorf("copy the memory streams: %w", err)
			}
		}
	}
	return copier, nil
}

func (e *Engine) localReplicas() []*Replica { return e.Replicas()[:FileGroup+1] }

// inherit continues the memory streams of a suspended engine, before the replicas start.
func (e *Engine) inherit(m *Memory) {
	r := e.Replica(MemoryGroup)
	r.machine.state, r.clock.now = m.state, m.state.Now()
	r.register(m.state.Streams(), m.state.Accounts())
	e.HoldTimers(true)
}

// HoldTimers sets whether schedules and expiries of the local groups wait. Their messages could otherwise be stored
// while nothing republishes them.
func (e *Engine) HoldTimers(hold bool) {
	for _, r := range e.localReplicas() {
		r.holdsTimers.Store(hold)
		r.queue.wake()
	}
}

// Suspend commits the queued proposals of the local groups, which refuse further ones until Resume. It returns an image
// of the memory streams, without what the copier has sent. Shared groups go on.
func (e *Engine) Suspend(ctx context.Context, copier *Copier) (image []byte, err error) {
	for _, r := range e.localReplicas() {
		err := awaitResult(ctx, func(done func(Result)) {
			r.propose(nil, noEffect, true, done, func(b []byte) []byte {
				r.queue.epoch.Store(0) // under the queue's lock, so this record is the last one
				return state.AppendNothing(b)
			})
		})
		if err != nil {
			return nil, fmt.Errorf("wait for the disk: %w", err)
		}
	}
	m := e.Replica(MemoryGroup).machine
	err = m.query(func() error { image = copier.Image(); return nil })
	return image, err
}

// Resume undoes Suspend, even one that has failed. The handles stay valid.
func (e *Engine) Resume() {
	for _, r := range e.localReplicas() {
		r.queue.setEpoch(r.epoch) // constant in a local group
	}
}

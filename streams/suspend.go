package streams

import (
	"context"
	"fmt"

	"shoal/streams/state"
)

// Format grows whenever an engine writes something to its store that earlier ones cannot read.
const Format = 1

// Memory holds the streams of the local memory group on their way to another engine.
type Memory struct{ state *state.State }

// LoadMemory decodes the result of [Engine.Suspend] for [Options.Memory]. Only one engine can use it.
func LoadMemory(image []byte) (*Memory, error) {
	s, err := state.RestoreImage(image)
	if err != nil {
		return nil, fmt.Errorf("read the memory streams: %w", err)
	}
	return &Memory{s}, nil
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
// of the memory streams. Shared groups go on.
func (e *Engine) Suspend(ctx context.Context) (image []byte, err error) {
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
	err = m.query(func() error { image = m.state.Image(); return nil })
	return image, err
}

// Resume undoes Suspend, even one that has failed. The handles stay valid.
func (e *Engine) Resume() {
	for _, r := range e.localReplicas() {
		r.queue.setEpoch(r.epoch) // constant in a local group
	}
}

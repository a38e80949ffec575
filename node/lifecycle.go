package node

import (
	"context"
	"sync"
	"sync/atomic"
)

// lifecycle records whether a node has started or is stopping.
type lifecycle struct {
	bound    atomic.Bool           // all ports are bound
	failure  atomic.Pointer[error] // the error that has stopped the node
	done     chan struct{}         // closed when the node has stopped
	lameDuck atomic.Bool           // the node is in lame duck mode

	mu      sync.Mutex // guards the fields below
	started bool
	stop    context.CancelFunc // nil until the ports are bound
}

// begin marks the node as started. It reports false if the node was started or stopped before.
func (s *lifecycle) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.started {
		return false
	}
	s.started = true
	return true
}

func (s *lifecycle) setStop(stop context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop = stop
}

// beginLameDuck enters lame duck mode. It reports false if the node is already in that mode.
func (s *lifecycle) beginLameDuck() bool { return s.lameDuck.CompareAndSwap(false, true) }

// isLameDuck reports whether the node is in lame duck mode.
func (s *lifecycle) isLameDuck() bool { return s.lameDuck.Load() }

// end forbids a later start. It returns the function that stops the node, or nil if the node never ran.
func (s *lifecycle) end() context.CancelFunc {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.started = true
	return s.stop
}

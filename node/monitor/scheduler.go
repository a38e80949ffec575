package monitor

import (
	"context"
	"slices"
	"sync"
)

// scheduler builds one response at a time, so that monitoring takes at most one CPU from message delivery. It
// serves the pairs of host and path round-robin, so frequent or large requests cannot starve the others.
type scheduler struct {
	mu      sync.Mutex // guards the fields below
	busy    bool
	waiting map[requestKey][]chan struct{} // each channel is closed when its turn comes
	round   []requestKey                   // keys with waiting requests, in serving order
}

// requestKey identifies a queue: the requests of one host for one path.
type requestKey struct{ host, path string }

// run waits for a turn and calls f. It returns an error instead if ctx ends first.
func (s *scheduler) run(ctx context.Context, key requestKey, f func()) error {
	if turn := s.enqueue(key); turn != nil {
		select {
		case <-turn:
		case <-ctx.Done():
			s.cancel(key, turn)
			return ctx.Err()
		}
	}
	defer s.release()
	f()
	return nil
}

// enqueue returns a channel that is closed when the caller's turn comes, or nil if the caller may run now.
func (s *scheduler) enqueue(key requestKey) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.busy {
		s.busy = true
		return nil
	}
	if s.waiting == nil {
		s.waiting = make(map[requestKey][]chan struct{})
	}
	if len(s.waiting[key]) == 0 {
		s.round = append(s.round, key)
	}
	turn := make(chan struct{})
	s.waiting[key] = append(s.waiting[key], turn)
	return turn
}

// cancel removes a request from its queue. If its turn has already come, cancel releases the turn.
func (s *scheduler) cancel(key requestKey, turn chan struct{}) {
	s.mu.Lock()
	i := slices.Index(s.waiting[key], turn)
	if i >= 0 {
		s.waiting[key] = slices.Delete(s.waiting[key], i, i+1)
		if len(s.waiting[key]) == 0 {
			delete(s.waiting, key)
			s.round = slices.DeleteFunc(s.round, func(other requestKey) bool { return other == key })
		}
	}
	s.mu.Unlock()
	if i < 0 {
		s.release()
	}
}

// release passes the turn to the next request.
func (s *scheduler) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.round) == 0 {
		s.busy = false
		return
	}
	key := s.round[0]
	s.round = s.round[1:]
	close(s.waiting[key][0])
	s.waiting[key] = s.waiting[key][1:]
	if len(s.waiting[key]) > 0 {
		s.round = append(s.round, key)
	} else {
		delete(s.waiting, key)
	}
}

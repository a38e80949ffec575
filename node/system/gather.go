package system

import (
	"context"
	"crypto/rand"
	"sync"

	"shoal/node"
)

// pendingRequests tracks this server's requests that await responses from peers.
type pendingRequests struct {
	mu      sync.Mutex // guards waiting
	waiting map[string]chan []byte
}

// inbox returns the prefix of this server's reply subjects.
func (s *Service) inbox() string { return "$SYS._INBOX." + s.node.ID() + "." }

// gather sends a request to all peers. It collects responses until the given number of servers have responded
// or ctx ends.
func (s *Service) gather(ctx context.Context, subject string, payload any, servers int) (responses [][]byte) {
	reply, received := s.inbox()+rand.Text(), make(chan []byte, servers)
	s.pending.mu.Lock()
	s.pending.waiting[reply] = received
	s.pending.mu.Unlock()
	defer func() {
		s.pending.mu.Lock()
		defer s.pending.mu.Unlock()
		delete(s.pending.waiting, reply)
	}()
	s.client.Request(subject, reply, func() []byte { return s.encode(payload) })
	for len(responses) < servers {
		select {
		case data := <-received:
			responses = append(responses, data)
		case <-ctx.Done():
			return responses
		}
	}
	return responses
}

// handleResponse passes a response to the waiting gather call.
func (s *Service) handleResponse(m *node.SystemMessage) {
	s.pending.mu.Lock()
	defer s.pending.mu.Unlock()
	select {
	case s.pending.waiting[m.Subject] <- m.Payload:
	default: // drop a late or surplus response
	}
}

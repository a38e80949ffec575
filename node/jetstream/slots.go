package jetstream

import "sync"

// slots shares a limited number of things, such as open batches, among the accounts.
type slots struct {
	mu    sync.Mutex // guards the rest
	total int
	taken map[*account]int
}

// take reports whether the account gets a slot. If there are other accounts, it gets one only while it has fewer than
// are free. So one account takes at most half, the next one half of the rest, and so on.
func (s *slots) take(a *account, limit int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if free := limit - s.total; free <= 0 || s.taken[a] >= free && a.service.isShared() {
		return false
	}
	if s.taken == nil {
		s.taken = make(map[*account]int)
	}
	s.total++
	s.taken[a]++
	return true
}

func (s *slots) release(a *account) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.taken[a]--; s.taken[a] == 0 {
		delete(s.taken, a)
	}
}

// isShared reports whether several accounts may use streams.
func (s *Service) isShared() bool { return len(*s.accounts.Load()) > 1 }

package throttle

import (
	"sync"
	"time"
)

// Rate limits events per second. The zero value is ready to use.
type Rate struct {
	mu         sync.Mutex // guards the rest
	second     int64      // the current Unix second
	n          int        // events in this second
	suppressed int        // refused events that are not yet reported
}

// Allow reports whether another event is allowed, at limit events per second. If so, it also returns the
// number of events refused since the last allowed event.
func (r *Rate) Allow(now time.Time, limit int) (ok bool, suppressed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if second := now.Unix(); second != r.second {
		r.second, r.n = second, 0
	}
	if r.n++; r.n > limit {
		r.suppressed++
		return false, 0
	}
	suppressed, r.suppressed = r.suppressed, 0
	return true, suppressed
}

// PerKey lets one thing of a kind happen in a minute. The zero value is ready to use.
type PerKey struct {
	mu   sync.Mutex // guards last
	last map[string]time.Time
}

// maxKinds bounds the kinds that are remembered. Past it, all are forgotten.
const maxKinds = 1024

func (s *PerKey) Allow(now time.Time, kind string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, ok := s.last[kind]; ok && now.Sub(last) < time.Minute {
		return false
	}
	if s.last == nil || len(s.last) >= maxKinds {
		s.last = make(map[string]time.Time)
	}
	s.last[kind] = now
	return true
}

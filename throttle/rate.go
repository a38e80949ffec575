package throttle

import (
	"sync"
	"time"
)

// Rate lets a number of things happen in a second. The zero value is ready to use.
type Rate struct {
	mu         sync.Mutex // guards the rest
	second     int64      // the current one
	n          int        // what happened in it
	suppressed int        // what was not allowed, and not yet reported
}

// Allow reports whether one more is allowed if limit are in a second, and, at the first that is, how many were not before.
func (l *Rate) Allow(now time.Time, limit int) (ok bool, suppressed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if second := now.Unix(); second != l.second {
		l.second, l.n = second, 0
	}
	if l.n++; l.n > limit {
		l.suppressed++
		return false, 0
	}
	suppressed, l.suppressed = l.suppressed, 0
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

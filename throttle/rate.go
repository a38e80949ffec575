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

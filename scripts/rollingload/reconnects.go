package main

import (
	"sync"
	"time"
)

// reconnects records the intervals in which a client was disconnected.
type reconnects struct {
	mu   sync.Mutex // guards list
	list []reconnect
}

type reconnect struct{ closed, reopened time.Time }

// minMargin extends each interval at both ends. The library reports a disconnect late, and subscriptions take
// time to propagate after the reconnect.
const minMargin = 250 * time.Millisecond

func (r *reconnects) closed(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = append(r.list, reconnect{closed: now})
}

func (r *reconnects) reopened(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.list); n > 0 {
		r.list[n-1].reopened = now
	}
}

// all returns the reconnects so far.
func (r *reconnects) all() []reconnect {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]reconnect(nil), r.list...)
}

// during reports whether the client was disconnected at any time between from and to, allowing for the
// margin. The margin grows by the longest delay of a message, because on a busy machine a message that was
// sent that much earlier can still be in flight when a connection closes.
func (l *load) during(list []reconnect, from, to time.Time) bool {
	margin := minMargin + time.Duration(l.maxDelay.Load())
	for _, m := range list {
		if to.After(m.closed.Add(-margin)) && (m.reopened.IsZero() || from.Before(m.reopened.Add(margin))) {
			return true
		}
	}
	return false
}

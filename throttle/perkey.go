package throttle

import (
	"sync"
	"time"
)

// maxKeys limits the keys that a PerKey remembers. One more key makes it forget all of them.
const maxKeys = 1024

// PerKey allows one event per key and minute. The zero value is ready to use.
type PerKey struct {
	mu   sync.Mutex // guards keys
	keys map[string]keyState
}

type keyState struct {
	allowed    time.Time // time of the last allowed event
	suppressed int       // events refused since then
}

// Allow reports whether an event with this key is allowed.
func (p *PerKey) Allow(now time.Time, key string) bool {
	ok, _ := p.AllowCounting(now, key)
	return ok
}

// AllowCounting is Allow. For an allowed event it also returns the number of events with this key that were
// refused since the last allowed event.
func (p *PerKey) AllowCounting(now time.Time, key string) (ok bool, suppressed int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k, known := p.keys[key]
	if known && now.Sub(k.allowed) < time.Minute {
		k.suppressed++
		p.keys[key] = k
		return false, 0
	}
	if p.keys == nil || !known && len(p.keys) >= maxKeys {
		p.keys = make(map[string]keyState)
	}
	p.keys[key] = keyState{allowed: now}
	return true, k.suppressed
}

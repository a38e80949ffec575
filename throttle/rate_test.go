package throttle

import (
	"testing"
	"time"
)

func TestRateLimit(t *testing.T) {
	const limit = 50
	var r Rate
	now := time.Unix(100, 0)
	for i := range limit {
		if ok, suppressed := r.Allow(now, limit); !ok || suppressed != 0 {
			t.Fatalf("event %d: %v, %d", i, ok, suppressed)
		}
	}
	for range 3 {
		if ok, _ := r.Allow(now, limit); ok {
			t.Fatal("too many are allowed")
		}
	}
	if ok, suppressed := r.Allow(now.Add(time.Second), limit); !ok || suppressed != 3 {
		t.Errorf("a second later: %v, %d suppressed, want 3", ok, suppressed)
	}
	if ok, suppressed := r.Allow(now.Add(time.Second), limit); !ok || suppressed != 0 {
		t.Errorf("reported twice: %v, %d", ok, suppressed)
	}
}

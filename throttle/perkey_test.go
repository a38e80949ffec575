package throttle

import (
	"strconv"
	"testing"
	"time"
)

func TestPerKey(t *testing.T) {
	var p PerKey
	for _, step := range []struct {
		second     int64
		key        string
		ok         bool
		suppressed int
	}{
		{0, "a", true, 0},
		{1, "a", false, 0},
		{1, "b", true, 0},
		{59, "a", false, 0},
		{60, "a", true, 2},
		{120, "a", true, 0},
	} {
		if ok, suppressed := p.AllowCounting(time.Unix(step.second, 0), step.key); ok != step.ok || suppressed != step.suppressed {
			t.Errorf("%+v: got %v, %d", step, ok, suppressed)
		}
	}
	for i := range 2 * maxKeys {
		if ok := p.Allow(time.Unix(120, 0), strconv.Itoa(i)); !ok || len(p.keys) > maxKeys {
			t.Fatalf("new key %d: got %v with %d keys", i, ok, len(p.keys))
		}
	}
}

package monitor

import (
	"context"
	"errors"
	"testing"
)

func TestScheduler(t *testing.T) {
	var s scheduler
	lists, varz, other := requestKey{"a", "/connz"}, requestKey{"a", "/varz"}, requestKey{"b", "/connz"}
	if s.enqueue(lists) != nil {
		t.Fatal("the first request has to wait")
	}
	waiting := map[string]chan struct{}{}
	for _, w := range []struct {
		name string
		requestKey
	}{
		{"list 1", lists}, {"list 2", lists}, {"list 3", lists}, {"varz", varz}, {"list of b", other},
	} {
		waiting[w.name] = s.enqueue(w.requestKey)
	}
	s.cancel(lists, waiting["list 2"])
	has := func(name string) bool {
		select {
		case <-waiting[name]:
			return true
		default:
			return false
		}
	}
	for _, next := range []string{"list 1", "varz", "list of b", "list 3"} {
		if has(next) {
			t.Errorf("%s has its turn too soon", next)
		}
		s.release()
		if !has(next) {
			t.Errorf("it is not the turn of %s", next)
		}
	}
	if has("list 2") {
		t.Error("a canceled request got a turn")
	}
	last := s.enqueue(varz)
	s.release()
	s.cancel(varz, last) // its turn has already come
	if s.busy || len(s.waiting) > 0 || len(s.round) > 0 {
		t.Errorf("at the end: %+v", &s)
	}
}

func TestCanceledRequestDoesNotRun(t *testing.T) {
	var s scheduler
	s.enqueue(requestKey{})
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.run(ctx, requestKey{}, func() { t.Error("a canceled request ran") }); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

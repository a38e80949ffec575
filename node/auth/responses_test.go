package auth

import (
	"fmt"
	"testing"
	"time"
)

func TestResponses(t *testing.T) {
	start := time.Now()
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	use := func(r *Responses, subject string, now time.Time, want bool) {
		t.Helper()
		if got := r.Use(subject, now); got != want {
			t.Errorf("use of %s after %v: got %t", subject, now.Sub(start), got)
		}
	}

	r := NewResponses(ResponseRule{Max: 2, Expires: 10 * time.Second})
	use(r, "a", at(0), false)
	r.Track("a", at(0))
	use(r, "b", at(0), false)
	use(r, "a", at(1), true)
	use(r, "a", at(10), true)
	use(r, "a", at(10), false)
	r.Track("a", at(10))
	use(r, "a", at(21), false)
	r.Track("a", at(30)) // two requests with one reply subject
	r.Track("a", at(31))
	for range 4 {
		use(r, "a", at(32), true)
	}
	use(r, "a", at(32), false)

	free := NewResponses(ResponseRule{Max: -1, Expires: -1})
	free.Track("a", at(0))
	for i := range 5 {
		use(free, "a", at(i*1000), true)
	}
}

func TestResponsesAreBounded(t *testing.T) {
	r := NewResponses(ResponseRule{Max: 1, Expires: time.Minute})
	now := time.Now()
	check := func(limit int) {
		t.Helper()
		if len(r.open) > limit || len(r.order) > 2*limit+64 || r.bytes > maxResponseBytes {
			t.Fatalf("holds %d, in order %d, bytes %d", len(r.open), len(r.order), r.bytes)
		}
	}
	r.Track("old", now) // stays, and must not keep the others in memory
	for i := range 100_000 {
		s := fmt.Sprint(i)
		r.Track(s, now)
		if !r.Use(s, now) {
			t.Fatal("a new reply subject cannot be used")
		}
	}
	check(1)
	if !r.Use("old", now) {
		t.Error("the old reply subject was evicted")
	}
	for i := range 200_000 {
		r.Track(fmt.Sprint(i), now)
	}
	check(maxResponseBytes / responseOverhead)
	if !r.Use("199999", now) || r.Use("0", now) {
		t.Error("eviction did not start with the oldest entries")
	}
	r.Track("late", now.Add(time.Hour))
	check(1)
}

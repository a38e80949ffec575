package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestStreamReport(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	var steps steps
	steps.begin(at(0), "")
	publishes := []streamPublish{
		{id: 0, seq: 1, sent: at(0), done: at(1)},
		{id: 1, sent: at(1), done: at(2)},
		{id: 2, seq: 3, sent: at(2), done: at(3)},
	}
	type stored = map[int][]uint64
	for _, tc := range []struct {
		name   string
		stored stored
		end    int64
		want   string
	}{
		{"intact", stored{0: {1}, 2: {3}}, 4, "<nil>"},
		{"stored without an acknowledgement", stored{0: {1}, 1: {2}, 2: {3}}, 4, "<nil>"},
		{"lost", stored{0: {1}}, 4, "lost 1"},
		{"at another sequence", stored{0: {1}, 2: {2}}, 4, "lost 1"},
		{"doubled", stored{0: {1, 2}, 2: {3}}, 4, "1 twice"},
		{"silent until the end", stored{0: {1}, 2: {3}}, 9, "for 6000 ms"},
	} {
		r := reportStreams(&steps, publishes, tc.stored, at(tc.end))
		if got := fmt.Sprint(r.verdict(2 * time.Second)); !strings.Contains(got, tc.want) || r[0].acknowledged != 2 || r[0].pause < 2*time.Second {
			t.Errorf("%s: got %+v and %q, want %q", tc.name, r, got, tc.want)
		}
	}
}

package streamchaos

import (
	"io"
	"testing"

	"shoal/compat/internal/ledger"
)

func TestJudge(t *testing.T) {
	l := ledger.New(ledger.Options{Publishers: 1})
	l.Acknowledge(l.NextID(0), 1)
	l.Acknowledge(l.NextID(0), 2)
	l.NextID(0)
	l.Deliver(0, false)
	l.Deliver(1, false)
	holding := func(ids ...int) (p replica) {
		for i, id := range ids {
			p.content = append(p.content, ledger.Stored{ID: id, Seq: i + 1})
		}
		return p
	}
	good, broken := holding(0, 1), replica{err: io.EOF}
	for _, tc := range []struct {
		name     string
		replicas []replica
		want     ledger.Tally
		differ   int
	}{
		{"equal", []replica{good, good, good}, ledger.Tally{}, 0},
		{"lost on one", []replica{holding(0), good, good}, ledger.Tally{ledger.Lost: 1}, 1},
		{"behind", []replica{holding(0), good, good}, ledger.Tally{}, 1},
		{"lost on all", []replica{{}, {}, {}}, ledger.Tally{ledger.Lost: 2}, 0},
		{"doubled and swapped", []replica{good, holding(0, 1, 1), holding(1, 0)}, ledger.Tally{ledger.Doubled: 1, ledger.Misplaced: 2}, 2},
		{"unacknowledged on one", []replica{good, good, holding(0, 1, 2)}, ledger.Tally{ledger.Skipped: 1}, 1},
		{"one unreadable", []replica{good, broken, good}, ledger.Tally{}, 1},
		{"all unreadable", []replica{broken, broken, broken}, ledger.Tally{}, 3},
	} {
		tc.want[ledger.Acknowledged] = 2
		if got, differ := judge(l, tc.replicas, tc.name != "behind"); got != tc.want || differ != tc.differ {
			t.Errorf("%s: got %v and %d that differ, want %v and %d", tc.name, got, differ, tc.want, tc.differ)
		}
	}
}

func TestIdentifyFindsAlteredPayloads(t *testing.T) {
	l := &load{ledger: ledger.New(ledger.Options{Publishers: 3})}
	for _, id := range []int{3, 4} {
		payload := l.payload(id)
		if got := l.identify(payload); got != id {
			t.Errorf("message %d was taken for %d", id, got)
		}
		payload[len(payload)/2] ^= 4
		if got := l.identify(payload); got != -1 {
			t.Errorf("the altered message %d was taken for %d", id, got)
		}
	}
}

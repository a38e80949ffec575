package transport

import (
	"cmp"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// openBlocked returns a connection whose writer is blocked and whose backlog is 0. It needs a synctest bubble.
func openBlocked(t *testing.T, e *Engine, l Limits) *Conn {
	ours, _ := memoryPair(t)
	_, err := ours.(pollable).TryWrite(make([]byte, 1<<20))
	check(t, err)
	c := openOn(t, e, ours, l)
	c.SendLine([]byte("x"))
	synctest.Wait()
	return c
}

func reasonOf(c *Conn) Reason { return cmp.Or(c.Ending(), new(Ending)).Reason }

// TestLimits sends ten messages of 1,000 bytes and a line of one byte to a peer that does not read.
func TestLimits(t *testing.T) {
	for _, tt := range []struct {
		name    string
		limits  Limits
		budget  int
		pending int
		reason  Reason
	}{
		{"at MaxPending", Limits{MaxPending: 10_001}, 0, 10_001, ""},
		{"above MaxPending", Limits{MaxPending: 10_000}, 0, 0, ReasonSlowPending},
		{"Patient within the budget", Limits{MaxPending: 4000, Patient: true}, 0, 10_001, ""},
		{"Patient above the budget", Limits{MaxPending: 4000, Patient: true}, 8000, 0, ReasonSlowPending},
		{"NoStall drops only messages", Limits{MaxPending: 8000, NoStall: true}, 0, 7001, ""},
		{"DropAbove drops lines too", Limits{MaxPending: 1, DropAbove: 2500}, 0, 3000, ""},
		{"WriteDeadline", Limits{WriteDeadline: time.Millisecond}, 0, 0, ReasonSlowWrite},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, owner := openBlocked(t, newEngine(t, Options{PendingBudget: tt.budget}), tt.limits), new(countingOwner)
			c.owner = owner
			for range 10 {
				send(c, make([]byte, 1000))
			}
			c.SendLine([]byte("x"))
			time.Sleep(time.Second) // on the fake clock
			if slow := owner.slow.Load(); c.pending() != tt.pending || reasonOf(c) != tt.reason || (slow == 1) != (tt.reason != "") {
				t.Errorf("%s: backlog %d, reason %q, %d calls of Slow", tt.name, c.pending(), reasonOf(c), slow)
			}
		})
	}
}

func TestBudgetCutsLargestAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEngine(t, Options{PendingBudget: 1 << 20})
		a1, a2, b := openBlocked(t, e, Limits{}), openBlocked(t, e, Limits{}), openBlocked(t, e, Limits{})
		e.shedder.clients = maps.All(map[*Conn]string{a1: "a", a2: "a", b: "b"})
		send(a1, make([]byte, 300<<10))
		send(a2, make([]byte, 400<<10))
		send(b, make([]byte, 500<<10))
		if got := []Reason{reasonOf(a1), reasonOf(a2), reasonOf(b)}; !slices.Equal(got, []Reason{"", ReasonSlowPending, ""}) {
			t.Errorf("reasons: %q", got)
		}
	})
}

package replies

import (
	"testing"
	"testing/synctest"
	"time"

	"shoal/node/transport"
)

func newTable(t *testing.T) *Table {
	e, err := transport.NewEngine(transport.Options{PendingBudget: 1}, func(func(*transport.Conn, string) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	table := new(Table)
	table.Init(e.Alarms, func(string) {})
	return table
}

// TestRepliesAreBounded checks that an account with too many requests loses only its own replies.
func TestRepliesAreBounded(t *testing.T) {
	table := newTable(t)
	ask := func(account string) string {
		subject, _ := table.Expect(Reply{Account: account, Once: true, Threshold: time.Hour})
		return subject
	}
	other, first, second := ask("C"), ask("B"), ask("B")
	var last string
	for range maxPending - 1 {
		last = ask("B")
	}
	for subject, want := range map[string]bool{first: false, other: true, second: true, last: true} {
		if _, ok := table.Take(subject); ok != want {
			t.Errorf("%s is pending: %v, want %v", subject, ok, want)
		}
	}
	if all, inB := len(table.bySubject), table.byAccount["B"].Len(); all != maxPending-2 || inB != all || len(table.byAccount) != 1 {
		t.Errorf("%d replies are pending, %d in B, for %d accounts", all, inB, len(table.byAccount))
	}
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newTable(t)
		subject, _ := table.Expect(Reply{Threshold: time.Minute})
		table.Expect(Reply{Threshold: time.Minute})
		for _, pause := range []time.Duration{time.Minute, time.Minute, time.Minute + 1} {
			time.Sleep(pause)
			if _, ok := table.Take(subject); ok != (pause == time.Minute) {
				t.Errorf("pending after %v: %v", pause, ok)
			}
		}
		if next := table.prune(time.Now()); !next.IsZero() || len(table.bySubject) > 0 {
			t.Errorf("prune has left %v", table.bySubject)
		}
	})
}

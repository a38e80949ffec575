package pubsub

import (
	"fmt"
	"testing"
	"time"
)

// TestRepliesAreBounded has an account ask without end, which costs no other account its replies.
func TestRepliesAreBounded(t *testing.T) {
	b := newBroker(t, Options{Accounts: []AccountOptions{{Name: "A"}, {Name: "B"}, {Name: "C"}}})
	r := &b.accounts.get("A").replies
	ask := func(account string) string {
		subject, _ := r.expect(&owed{to: b.accounts.get(account), once: true, threshold: time.Hour})
		return subject
	}
	other, first, second := ask("C"), ask("B"), ask("B")
	var last string
	for range maxOwed - 1 {
		last = ask("B")
	}
	if r.take(first) != nil {
		t.Error("the oldest reply is still awaited")
	}
	for _, subject := range []string{other, second, last} {
		if r.take(subject) == nil {
			t.Errorf("%s is not awaited any more", subject)
		}
	}
	if owed, waiting := len(r.owed), r.waiting[b.accounts.get("B")].Len(); owed != maxOwed-2 || waiting != owed || len(r.waiting) != 1 {
		t.Errorf("%d replies are awaited, %d in B, of %d accounts", owed, waiting, len(r.waiting))
	}
}

// TestAccountsOfPeersLeaveRoomForOthers has peers name as many accounts as the node remembers. It must get those
// that are configured nevertheless.
func TestAccountsOfPeersLeaveRoomForOthers(t *testing.T) {
	b := newBroker(t, Options{})
	names := make([]string, mostAccounts)
	for i := range names {
		names[i] = fmt.Sprint("A", i)
	}
	b.accounts.add(names...)
	if b.accounts.obtainForPeer("OTHER") != nil {
		t.Error("a peer may name any number of accounts")
	}
	if b.accounts.obtainForPeer("A1") == nil {
		t.Error("a peer may not name one that there is")
	}
	reload(t, b, func(o *Options) {
		o.Accounts = []AccountOptions{{Name: "A1"}, {Name: "B", Imports: []Import{{Account: "C", Subject: "x"}}},
			{Name: "C", Exports: []Export{{Subject: "x"}}}}
	})
	for _, name := range []string{"A1", "B", "C"} {
		if !b.accounts.has(name) {
			t.Errorf("account %s is not there", name)
		}
	}
}

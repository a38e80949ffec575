package pubsub

import (
	"fmt"
	"testing"
)

// TestAccountsOfPeersLeaveRoomForOthers checks that accounts can still be configured after peers have reached
// maxAccounts.
func TestAccountsOfPeersLeaveRoomForOthers(t *testing.T) {
	b := newBroker(t, Options{})
	names := make([]string, maxAccounts)
	for i := range names {
		names[i] = fmt.Sprint("A", i)
	}
	b.accounts.add(names...)
	if b.accounts.getOrCreateForPeer("OTHER") != nil {
		t.Error("a peer may name any number of accounts")
	}
	if b.accounts.getOrCreateForPeer("A1") == nil {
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

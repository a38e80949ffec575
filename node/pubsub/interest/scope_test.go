package interest

import "testing"

func TestAccountIndex(t *testing.T) {
	// nats-server uses these indexes in a pool of three.
	for account, want := range map[string]int{"$G": 2, "$SYS": 0, "A": 0, "B": 0, "CC": 2, "ORDERS": 1} {
		if got := accountIndex(account, 3); got != want {
			t.Errorf("%s: %d, want %d", account, got, want)
		}
	}
}

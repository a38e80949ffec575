package node

import (
	"testing"

	"shoal/wire/wiretest"
)

// TestAccepting looks at what the node says of a limit that is reached, and that clients leave.
func TestAccepting(t *testing.T) {
	n := startNode(t, Options{MaxConnections: 1})
	if !n.Accepting() {
		t.Error("an empty node has no room")
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	p.Sync()
	if n.Accepting() {
		t.Error("there is room beside as many clients as may be")
	}
	p.Conn.Close()
	wiretest.Eventually(t, "there is room again", n.Accepting)
}

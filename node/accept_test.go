package node

import (
	"io"
	"strings"
	"testing"
	"time"

	"shoal/node/transport"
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

// TestSentAway looks at the bytes that a client gets that comes in vain: INFO has to end in such a way that no library
// takes the server for one that is going to answer.
func TestSentAway(t *testing.T) {
	tests := map[string]struct {
		options Options
		tune    func(*Node)
		text    string
	}{
		"full":     {Options{MaxConnections: -1}, func(*Node) {}, "maximum connections exceeded"},
		"draining": {Options{}, func(n *Node) { n.clients.hold(&transport.Ending{Reason: transport.ReasonDraining, Text: textDraining}) }, textDraining},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, tt.options, tt.tune)
			nc := dialFrom(t, n, "127.0.0.1")
			nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
			got, err := io.ReadAll(nc)
			if err != nil {
				t.Fatal(err)
			}
			info, rest, _ := strings.Cut(string(got), "\n")
			if !strings.HasPrefix(info, "INFO {") || !strings.HasSuffix(info, "} ") || rest != "-ERR '"+tt.text+"'\r\n" {
				t.Errorf("it is told %q", got)
			}
		})
	}
}

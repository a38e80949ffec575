package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// largeSize is the size of messages that need room for one MiB each.
const largeSize = 1_000_000

// TestLargeMessagesTakeTurns has more clients send large messages than there is room for. All messages arrive.
func TestLargeMessagesTakeTurns(t *testing.T) {
	const publishers, messages, budget = 16, 4, 4 << 20
	n := startTuned(t, Options{PendingBudget: budget}, tuning{maxPause: wiretest.Timeout})
	payload := strings.Repeat("x", largeSize)
	begin := fmt.Sprintf("PUB s %d\r\n%s", largeSize, payload[:largeSize/2])
	var all []*wiretest.Conn
	for range publishers {
		p := dial(t, n, wiretest.ConnectQuiet)
		p.Sync()
		all = append(all, p)
	}
	sent := make(chan struct{})
	for _, p := range all {
		go func() {
			defer func() { sent <- struct{}{} }()
			for range messages {
				p.Send(begin)
				p.Send(payload[largeSize/2:] + "\r\n")
			}
		}()
	}
	var most int64
	for left := publishers; left > 0; {
		select {
		case <-sent:
			left--
		case <-time.After(time.Millisecond):
			most = max(most, n.Stats().ArrivingBytes)
		}
	}
	for _, p := range all {
		p.Sync()
	}
	if got := n.Stats().InMsgs; got != publishers*messages {
		t.Errorf("%d messages have arrived, want %d", got, publishers*messages)
	}
	if most > budget/2 {
		t.Errorf("messages that were arriving took %d bytes, want %d at most", most, budget/2)
	}
	wiretest.Eventually(t, "all room is free", func() bool { return n.Stats().ArrivingBytes == 0 })
}

// TestIncompleteMessagesGiveWay has clients that fall silent within a large message use up all room. They are left alone
// until somebody else needs it.
func TestIncompleteMessagesGiveWay(t *testing.T) {
	const silent = 2
	n := startTuned(t, Options{PendingBudget: 2 * silent << 20}, tuning{maxPause: 50 * time.Millisecond})
	message := fmt.Sprintf("PUB s %d\r\n%s\r\n", largeSize, strings.Repeat("x", largeSize))
	for range silent {
		dial(t, n, wiretest.ConnectQuiet+message[:largeSize])
	}
	wiretest.Eventually(t, "all room is taken", func() bool { return n.Stats().ArrivingBytes == silent<<20 })
	small := dial(t, n, wiretest.ConnectQuiet+"PUB s 2\r\nhi\r\n")
	small.Sync()
	if got := n.Stats().Connections; got != silent+1 {
		t.Errorf("there are %d clients, want %d", got, silent+1)
	}
	large := dial(t, n, wiretest.ConnectQuiet+message)
	large.Sync()
	wiretest.Eventually(t, "those who were silent are gone", func() bool { return n.Stats().Connections == 2 })
	gone, _ := n.Connections(ConnectionQuery{State: ConnectionClosed})
	for _, c := range gone {
		if c.Reason != string(transport.ReasonSlowPublisher) {
			t.Errorf("a client was closed because of %q", c.Reason)
		}
	}
	if got := n.Stats().InMsgs; got != 2 {
		t.Errorf("%d messages have arrived, want 2", got)
	}
}

// TestMessageLargerThanAllRoom sends one that is larger than all that may arrive at a time.
func TestMessageLargerThanAllRoom(t *testing.T) {
	n := startNode(t, Options{PendingBudget: 1 << 20})
	p := dial(t, n, wiretest.ConnectQuiet)
	for range 2 {
		p.Send(fmt.Sprintf("PUB s %d\r\n%s\r\n", largeSize, strings.Repeat("x", largeSize)))
	}
	p.Sync()
}

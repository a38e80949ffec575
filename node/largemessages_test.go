package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// largeSize is a payload size that takes one MiB of the inbound budget.
const largeSize = 1_000_000

// TestLargeMessagesTakeTurns sends more large messages at once than the budget allows. All of them must
// arrive.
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
	var peak int64
	for left := publishers; left > 0; {
		select {
		case <-sent:
			left--
		case <-time.After(time.Millisecond):
			peak = max(peak, n.Stats().ArrivingBytes)
		}
	}
	for _, p := range all {
		p.Sync()
	}
	if got := n.Stats().InMsgs; got != publishers*messages {
		t.Errorf("%d messages have arrived, want %d", got, publishers*messages)
	}
	if peak > budget/2 {
		t.Errorf("messages that were arriving took %d bytes, want %d at most", peak, budget/2)
	}
	wiretest.Eventually(t, "the budget is free", func() bool { return n.Stats().ArrivingBytes == 0 })
}

// TestStalledPublishersAreEvicted fills the budget with incomplete large messages. Their publishers stay
// connected until another client needs the memory.
func TestStalledPublishersAreEvicted(t *testing.T) {
	const silent = 2
	n := startTuned(t, Options{PendingBudget: 2 * silent << 20}, tuning{maxPause: 50 * time.Millisecond})
	message := fmt.Sprintf("PUB s %d\r\n%s\r\n", largeSize, strings.Repeat("x", largeSize))
	for range silent {
		dial(t, n, wiretest.ConnectQuiet+message[:largeSize])
	}
	wiretest.Eventually(t, "the budget is used up", func() bool { return n.Stats().ArrivingBytes == silent<<20 })
	small := dial(t, n, wiretest.ConnectQuiet+"PUB s 2\r\nhi\r\n")
	small.Sync()
	if got := n.Stats().Connections; got != silent+1 {
		t.Errorf("there are %d clients, want %d", got, silent+1)
	}
	large := dial(t, n, wiretest.ConnectQuiet+message)
	large.Sync()
	wiretest.Eventually(t, "the stalled publishers are closed", func() bool { return n.Stats().Connections == 2 })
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

// TestMessageLargerThanInboundBudget checks that a message is accepted even if it exceeds the whole budget.
func TestMessageLargerThanInboundBudget(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{PendingBudget: 1 << 20})
	p := dial(t, n, wiretest.ConnectQuiet)
	for range 2 {
		p.Send(fmt.Sprintf("PUB s %d\r\n%s\r\n", largeSize, strings.Repeat("x", largeSize)))
	}
	p.Sync()
}

package system

import (
	"log/slog"
	"testing"

	"shoal/node"
)

// TestEventsAreBounded checks that a flood of events neither blocks nor grows the queue beyond its limit.
func TestEventsAreBounded(t *testing.T) {
	n, err := node.New(node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := New(n, nil, nil, slog.New(slog.DiscardHandler))
	const storm = 3 * maxEvents
	for range storm {
		s.events.add("x", func() any { return nil })
	}
	if got := len(s.events.queue) + s.events.dropped; got != storm || len(s.events.queue) != maxEvents {
		t.Errorf("of %d events %d wait and %d are lost", storm, len(s.events.queue), s.events.dropped)
	}
	for range storm {
		s.Connected("A", func() node.Connection {
			t.Fatal("a client is described although there is no subscriber")
			return node.Connection{}
		})
	}
	if len(s.events.accounts) != 1 || len(s.events.changed) != 1 {
		t.Errorf("%d accounts and %d changes are noted", len(s.events.accounts), len(s.events.changed))
	}
}

// TestTracesAreBounded checks the limits on the number and size of queued traces.
func TestTracesAreBounded(t *testing.T) {
	n, err := node.New(node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := New(n, nil, nil, slog.New(slog.DiscardHandler))
	for range 3 {
		s.Traced(node.GlobalAccount, "x", &node.MessageTrace{Request: node.TraceRequest{Size: maxTraceBytes/2 + 1}})
	}
	if len(s.events.queue) != 1 || s.events.dropped != 2 {
		t.Errorf("of large traces %d wait and %d are lost", len(s.events.queue), s.events.dropped)
	}
	(<-s.events.queue)()
	for range 2 * maxEvents {
		s.Traced(node.GlobalAccount, "x", &node.MessageTrace{Request: node.TraceRequest{Size: 1}})
	}
	if size := s.traceBytes.Load(); len(s.events.queue) != maxEvents || size != maxEvents {
		t.Errorf("%d traces wait, of %d bytes", len(s.events.queue), size)
	}
}

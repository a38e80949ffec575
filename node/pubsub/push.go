package pubsub

import (
	"slices"

	"shoal/wire"
)

// A stream of JetStream that lives on a nats-server pushes its messages to the subject of a consumer.
// When such a message crosses a route, the subject under which it was published is packed behind the
// reply subject, and the last server of its way shows clients both as they were:
//
//	RMSG $G deliver.x $JS.ACK.S.C.1.1.1.1795486438255934071.4@ev.0 1
//	MSG ev.0 1 $JS.ACK.S.C.1.1.1.1795486438255934071.4 1
//
// A longer form of the reply subject has two more parts in front, a domain and a hash of the account.

// ackDots is the number of dots in the reply subject of a pushed message, at least. The names in front, which may
// contain an @, end before the last of them.
const ackDots = 8

// unpackPush takes apart the reply of a pushed message. It reports whether it is one.
func unpackPush(packed []byte) (reply, subject []byte, ok bool) {
	if !hasPrefix(packed, "$JS.ACK.") {
		return nil, nil, false
	}
	dots := 0
	for i, b := range packed {
		switch {
		case b == '.':
			dots++
		case b == '@' && dots >= ackDots:
			return packed[:i], packed[i+1:], i+1 < len(packed)
		}
	}
	return nil, nil, false
}

// deliverPushed is deliver for a message that is shown to clients under another subject.
func (w *publisher) deliverPushed(e *entry, op *wire.Op, reply, subject []byte) {
	pushed := *op
	pushed.Reply, pushed.Tail = reply, nil
	w.shown = subject
	w.deliver(e, &pushed)
	w.shown = nil
}

// showing returns g with the subject that clients are to see, in place of that of the message or of its import.
func (w *publisher) showing(g *group) *group {
	shown := *g
	shown.rendered = 0
	sid := len(g.prefix) - len("  ") - int(g.sidLen) // with the blanks around it
	shown.prefix = slices.Concat([]byte("HMSG "), w.shown, g.prefix[sid:])
	shown.bare = shown.prefix[1:]
	return &shown
}

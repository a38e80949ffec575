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

// minAckDots is the minimum number of dots in the reply subject of a pushed message. The names in it may
// contain an @, but end before the last of these dots.
const minAckDots = 8

// unpackPush splits the reply of a pushed message. It reports false for any other reply.
func unpackPush(packed []byte) (reply, subject []byte, ok bool) {
	if !hasPrefix(packed, "$JS.ACK.") {
		return nil, nil, false
	}
	dots := 0
	for i, b := range packed {
		switch {
		case b == '.':
			dots++
		case b == '@' && dots >= minAckDots:
			return packed[:i], packed[i+1:], i+1 < len(packed)
		}
	}
	return nil, nil, false
}

// deliverPushed is deliver for a message that clients see under its original subject.
func (p *publisher) deliverPushed(e *entry, op *wire.Op, reply, subject []byte) {
	pushed := *op
	pushed.Reply, pushed.Tail = reply, nil
	p.pushedSubject = subject
	p.deliver(e, &pushed)
	p.pushedSubject = nil
}

// withPushedSubject returns a copy of g whose prefix has the original subject of a pushed message.
func (p *publisher) withPushedSubject(g *group) *group {
	pushed := *g
	pushed.rendered = 0
	sid := len(g.prefix) - len("  ") - int(g.sidLen) // including the spaces around it
	pushed.prefix = slices.Concat([]byte("HMSG "), p.pushedSubject, g.prefix[sid:])
	pushed.barePrefix = pushed.prefix[1:]
	return &pushed
}

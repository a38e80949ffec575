package pubsub

import (
	"bytes"

	"shoal/wire"
)

// A stream pushes its messages to the subject of a consumer.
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

// addPushed renders a pushed message for g. Clients see the original subject, and peers get it packed.
func (p *publisher) addPushed(g *group, op *wire.Op) {
	f := p.formFor(g, op)
	prefix := f.prefix(g)
	if g.routed {
		packed := append(append(append(p.packed[:0], op.Reply...), '@'), p.pushedSubject...)
		p.packed = append(packed, f.tail[len(op.Reply):]...) // the tail begins with the reply
		p.relay(g, prefix, &wire.Op{Reply: packed}, p.packed, f.size)
		return
	}
	if !g.noUnpack {
		verb, sid := bytes.IndexByte(prefix, ' ')+1, len(prefix)-len("  ")-int(g.sidLen) // including the spaces
		p.line = append(append(append(p.line[:0], prefix[:verb]...), p.pushedSubject...), prefix[sid:]...)
		prefix = p.line
	}
	p.batch.add(g, prefix, f.tail, f.size)
}

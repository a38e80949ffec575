package pubsub

import "shoal/node/transport"

// sidPatch marks a position in a set's buffer where the receivers have different subscription IDs. They still
// share the buffer: each receiver's IDs are written into it just before it is sent.
type sidPatch struct {
	at   int    // the offset in the buffer
	g    *group // supplies the IDs
	next int    // the next patch of the same buffer, counted from 1
}

// addPatch records the position of the ID in the message that was just added for g.
func (b *batch) addPatch(g *group, tail int) {
	set, s := g.set, &g.set.buffer
	s.Private = true
	b.patches = append(b.patches, sidPatch{at: g.sidAt(s, tail), g: g})
	if set.lastPatch > 0 {
		b.patches[set.lastPatch-1].next = len(b.patches)
	} else {
		set.firstPatch = len(b.patches)
	}
	set.lastPatch = len(b.patches)
}

// addFor renders a message of g into the separate buffer of the set's ith receiver.
func (b *batch) addFor(s *transport.Buffer, g *group, i int, prefix, tail []byte, size int) {
	s.AddMessage(b.engine, prefix, tail, size)
	if len(g.sids) > 0 {
		copy(s.Data[g.sidAt(s, len(tail)):], g.sid(i))
	}
}

// sidAt returns the offset of the ID in the message that was just added to s.
func (g *group) sidAt(s *transport.Buffer, tail int) int {
	return len(s.Data) - tail - len(" ") - int(g.sidLen)
}

// patch writes the IDs of the ith receiver into the set's buffer, and returns the buffer.
func (b *batch) patch(set *receiverSet, i int) *transport.Buffer {
	s := &set.buffer
	var g *group
	var sid []byte
	for k := set.firstPatch; k > 0; {
		h := &b.patches[k-1]
		if h.g != g {
			g = h.g
			sid = g.sid(i)
		}
		copy(s.Data[h.at:], sid)
		k = h.next
	}
	return s
}

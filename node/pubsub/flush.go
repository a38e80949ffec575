package pubsub

// flush sends what was rendered and ends the batch.
func (b *batch) flush() {
	if len(b.sets) == 0 && !b.gaveUp && !b.changed {
		return
	}
	b.send()
	for _, set := range b.sets {
		for _, r := range set.receivers {
			if r.own == nil && r != b.self {
				r.conn.visitors.leave(r.era)
			}
		}
	}
	for _, r := range b.owns {
		if r != b.self {
			r.conn.visitors.leave(r.era)
		}
	}
	if b.gaveUp {
		// What others have rendered for those subscriptions has to arrive before the client
		// learns that nothing will.
		b.gaveUp = false
		b.self.conn.visitors.wait()
	}
	b.sendSelf()
	b.reset()
}

// flushPart sends what was rendered within a batch that goes on, without ending the visits to its
// receivers. If the reader's own client has given up a subscription, what it gets has to wait for
// the end of the batch.
func (b *batch) flushPart() {
	b.send()
	if !b.gaveUp {
		b.sendSelf()
	} else if b.self.batch == b.n && b.self.own == nil {
		b.part(b.self)
	}
	b.empty()
}

// send sends what was rendered for others. Peers are told of new interest first: the messages may
// ask for replies to it.
func (b *batch) send() {
	b.settle()
	if b.changed {
		b.changed = false
		b.self.conn.broker.interest.announce(b.pool)
	}
	// A wide flush queues everything, so it is not for messages that would be copied too often.
	receivers := b.touched
	if b.private >= 2*maxPrivate {
		receivers = 0
	}
	b.sender.Begin(receivers)
	for _, set := range b.sets {
		if set.receivers[0].conn.isRoute {
			b.routed += len(set.stream.Data)
		}
		for i, r := range set.receivers {
			if r.own == nil && r != b.self {
				b.sender.Send(&r.conn.Conn, b.fill(set, i))
			}
		}
	}
	for _, r := range b.owns {
		if r != b.self {
			b.sender.Send(&r.conn.Conn, r.own)
		}
	}
	b.sender.Flush()
}

// sendSelf sends what was rendered for the reader's own connection. It comes last: when a publisher
// sees the PONG behind its messages, they have been sent.
func (b *batch) sendSelf() {
	switch r := b.self; {
	case r.batch != b.n:
	case r.own != nil:
		r.conn.Send(r.own)
	default:
		r.conn.Send(b.fill(r.set, r.at))
	}
}

// addAlone sends a message at once to a set of which so many receivers have streams of their own
// that copying it into all of them would take too much memory.
func (b *batch) addAlone(g *group, prefix, tail []byte, size int) {
	b.flushPart()
	set := g.set
	set.stream.AddMessage(b.pool, prefix, tail, size)
	if len(g.sids) > 0 {
		b.dig(g, len(tail))
	}
	b.settle()
	b.sender.Begin(0)
	for i, r := range set.receivers {
		if r == b.self && b.gaveUp {
			b.addFor(r.own, g, i, prefix, tail, size) // flushPart has seen to it that there is one
		} else {
			b.sender.Send(&r.conn.Conn, b.fill(set, i))
		}
	}
	b.sender.Flush()
	b.empty()
}

// settle adds the messages rendered so far to their subscriptions, and ends those that have had
// their fill.
func (b *batch) settle() {
	for i, g := range b.groups {
		b.ended = g.count(b.ended)
		b.groups[i] = nil
	}
	b.groups = b.groups[:0]
	for i, s := range b.ended {
		s.conn.endSubscription(s)
		b.changed = true
		b.ended[i] = nil
	}
	b.ended = b.ended[:0]
}

// reset makes ready for the next batch.
func (b *batch) reset() {
	b.empty()
	for i, set := range b.sets {
		set.apart = set.apart[:0]
		b.sets[i] = nil
	}
	for i, r := range b.owns {
		b.spare = append(b.spare, r.own)
		r.own = nil
		b.owns[i] = nil
	}
	b.sets, b.owns, b.touched = b.sets[:0], b.owns[:0], 0
	b.n++
}

// empty gives the memory of all streams back.
func (b *batch) empty() {
	for _, set := range b.sets {
		set.stream.Reset(b.pool)
		set.firstHole, set.lastHole = 0, 0
	}
	for _, r := range b.owns {
		if r != b.self || !b.gaveUp {
			r.own.Reset(b.pool)
		}
	}
	clear(b.holes)
	b.holes = b.holes[:0]
	b.rendered, b.private, b.full = 0, 0, false
}

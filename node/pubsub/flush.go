package pubsub

// flush sends the rendered messages and ends the batch.
func (b *batch) flush() {
	if len(b.sets) == 0 && !b.unsubscribed && !b.interestChanged {
		return
	}
	b.send()
	for _, set := range b.sets {
		for _, r := range set.receivers {
			if r.buffer == nil && r != b.self {
				r.session.senders.leave(r.epoch)
			}
		}
	}
	for _, r := range b.separated {
		if r != b.self {
			r.session.senders.leave(r.epoch)
		}
	}
	if b.unsubscribed {
		// Messages that other readers have rendered for the ended subscriptions must arrive before the
		// acknowledgement.
		b.unsubscribed = false
		b.self.session.senders.wait()
	}
	b.sendSelf()
	b.reset()
}

// flushPart sends the rendered messages in the middle of a batch. The reader stays registered as a sender
// with all receivers. If its own client has unsubscribed, that client's output waits for the end of the
// batch.
func (b *batch) flushPart() {
	b.send()
	if !b.unsubscribed {
		b.sendSelf()
	} else if b.self.batch == b.n && b.self.buffer == nil {
		b.separate(b.self)
	}
	b.releaseBuffers()
}

// send writes to all receivers except the reader's own connection. It announces new interest first, because
// the messages may ask for replies to it.
func (b *batch) send() {
	b.countDeliveries()
	if b.interestChanged {
		b.interestChanged = false
		b.self.session.broker.interest.Announce()
	}
	// A wide flush queues everything, so avoid it if that would take too many copies.
	receivers := b.touched
	if b.patchedBytes >= 2*maxPatchedBytes {
		receivers = 0
	}
	b.sender.Begin(receivers)
	for _, set := range b.sets {
		if set.receivers[0].session.isRoute {
			b.routed += len(set.buffer.Data)
		}
		for i, r := range set.receivers {
			if r.buffer == nil && r != b.self {
				b.sender.Send(&r.session.Conn, b.patch(set, i))
			}
		}
	}
	for _, r := range b.separated {
		if r != b.self {
			b.sender.Send(&r.session.Conn, r.buffer)
		}
	}
	b.sender.Flush()
}

// sendSelf writes to the reader's own connection. It runs last, so a publisher that sees a PONG knows that
// its earlier messages were sent.
func (b *batch) sendSelf() {
	switch r := b.self; {
	case r.batch != b.n:
	case r.buffer != nil:
		r.session.Send(r.buffer)
	default:
		r.session.Send(b.patch(r.set, r.index))
	}
}

// sendNow sends a message immediately. It is for a set with so many separate buffers that a copy in each
// would take too much memory.
func (b *batch) sendNow(g *group, prefix, tail []byte, size int) {
	b.flushPart()
	set := g.set
	set.buffer.AddMessage(b.engine, prefix, tail, size)
	if len(g.sids) > 0 {
		b.addPatch(g, len(tail))
	}
	b.countDeliveries()
	b.sender.Begin(0)
	for i, r := range set.receivers {
		if r == b.self && b.unsubscribed {
			b.addFor(r.buffer, g, i, prefix, tail, size) // flushPart has created the buffer
		} else {
			b.sender.Send(&r.session.Conn, b.patch(set, i))
		}
	}
	b.sender.Flush()
	b.releaseBuffers()
}

// countDeliveries adds the messages rendered so far to their subscriptions, and ends the subscriptions that
// have reached their limit.
func (b *batch) countDeliveries() {
	for i, g := range b.groups {
		b.ended = g.count(b.ended)
		b.groups[i] = nil
	}
	b.groups = b.groups[:0]
	for i, s := range b.ended {
		s.session.endSubscription(s)
		b.interestChanged = true
		b.ended[i] = nil
	}
	b.ended = b.ended[:0]
}

// reset prepares the next batch.
func (b *batch) reset() {
	b.releaseBuffers()
	for i, set := range b.sets {
		set.separate = set.separate[:0]
		b.sets[i] = nil
	}
	for i, r := range b.separated {
		b.spare = append(b.spare, r.buffer)
		r.buffer = nil
		b.separated[i] = nil
	}
	b.sets, b.separated, b.touched = b.sets[:0], b.separated[:0], 0
	b.n++
}

// releaseBuffers returns the memory of all buffers to the engine.
func (b *batch) releaseBuffers() {
	for _, set := range b.sets {
		set.buffer.Reset(b.engine)
		set.firstPatch, set.lastPatch = 0, 0
	}
	for _, r := range b.separated {
		if r != b.self || !b.unsubscribed {
			r.buffer.Reset(b.engine)
		}
	}
	clear(b.patches)
	b.patches = b.patches[:0]
	b.rendered, b.patchedBytes, b.full = 0, 0, false
}

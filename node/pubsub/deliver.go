package pubsub

import "shoal/wire"

// manyGroups is the number of groups above which a message may have to be flushed in parts.
const manyGroups = 16

// deliver renders a message for all its receivers in the current account, and reports whether there were any.
func (p *publisher) deliver(e *entry, op *wire.Op) bool {
	p.chooseReceivers(e, op)
	b, receivers := &p.batch, 0
	if p.trace != nil {
		receivers = p.traceReceivers(op)
	}
	if len(p.picks)+len(p.peers) > 0 {
		p.setForms(op)
	}
	for i, g := range p.picks {
		if g.limited {
			if g = p.claimOrReplace(g, op); g == nil {
				continue
			}
		}
		receivers += len(g.subs)
		if g.routed {
			p.cache.routed.Sent(len(g.subs), len(op.Payload))
		}
		if g.mayRespond && len(op.Reply) > 0 {
			g.allowResponses(op.Reply)
		}
		if p.pushedSubject != nil {
			p.addPushed(g, op)
		} else {
			f := p.formFor(g, op)
			b.add(g, f.prefix(g), f.tail, f.size)
		}
		if b.full && i < len(p.picks)-1 {
			b.flushPart()
		}
	}
	for _, g := range p.peers {
		receivers += len(g.subs)
		p.cache.routed.Sent(len(g.subs), len(op.Payload))
		if b.full {
			b.flushPart()
		}
		if p.pushedSubject != nil {
			p.addPushed(g, op)
			continue
		}
		f := p.formFor(g, op)
		p.relay(g, f.prefix(g), op, f.tail, f.size)
	}
	p.fanOut.Add(receivers)
	return receivers > 0
}

// chooseReceivers sets p.picks and p.peers to the receivers of a message, and registers the reader as their sender.
//
// An unsubscribing client waits only for registered senders, see gracePeriod. The entry may have become stale before
// this reader registered, so it is checked again afterwards.
func (p *publisher) chooseReceivers(e *entry, op *wire.Op) {
	b := &p.batch
	for {
		p.picks, p.peers, p.unserved = e.groups, p.peers[:0], p.unserved[:0]
		if len(e.queues) > 0 || len(op.Queues) > 0 {
			p.chooseMembers(e, op)
		}
		if b.unsubscribed && len(p.picks) > manyGroups {
			b.flush()
		}
		before := b.touched
		b.touchAll(p.picks)
		b.touchAll(p.peers)
		if b.touched == before || p.cache.index.Fresh(e.stamp) {
			return
		}
		e = p.cache.lookup(op.Subject)
	}
}

// form is the current message with or without its headers.
type form struct {
	tail    []byte // everything after the prefix
	size    int    // the payload size
	headers bool
}

func (f *form) prefix(g *group) []byte {
	if f.headers {
		return g.prefix
	}
	return g.barePrefix
}

// setForms makes op the current message. It uses the publisher's bytes, unless their line is not canonical or has
// an empty header block.
func (p *publisher) setForms(op *wire.Op) {
	f := &p.original
	f.tail, f.size, f.headers = op.Tail, len(op.Payload), op.HasHeaders() && op.HeaderLen > 0
	if f.tail == nil || op.HasHeaders() && !f.headers {
		p.tail = op.AppendTail(p.tail[:0], f.headers)
		f.tail = p.tail
	}
	p.stripped.tail = p.stripped.tail[:0]
}

// formFor returns the form that the receivers of g understand. It must stay small enough to be inlined.
func (p *publisher) formFor(g *group, op *wire.Op) *form {
	if p.original.headers && g.noHeaders {
		return p.strip(op)
	}
	return &p.original
}

// strip returns the message without its headers. It builds that form at most once.
func (p *publisher) strip(op *wire.Op) *form {
	f := &p.stripped
	if len(f.tail) == 0 {
		f.tail, f.size = op.AppendStrippedTail(f.tail), len(op.Payload)-op.HeaderLen
	}
	return f
}

// claimOrReplace claims a delivery to g, or else to another member of its queue group. It returns the group to
// render for, or nil if there is none or the new member is remote.
func (p *publisher) claimOrReplace(g *group, op *wire.Op) *group {
	if p.claim(g) {
		return g
	}
	if g.subs[0].queue == "" {
		return nil
	}
	if g = p.pickOther(op, g.subs[0].queue); g != nil && g.peer != nil {
		p.addQueueName(g)
		return nil
	}
	return g
}

// claim reserves a delivery to g, which fails if g is limited and another publisher has just taken
// the last one.
func (p *publisher) claim(g *group) bool {
	if !g.limited {
		return true
	}
	s := g.subs[0]
	ok, last := s.claim()
	if last {
		p.batch.ended = append(p.batch.ended, s)
	}
	return ok
}

// pickOther chooses and claims another member of a queue group after the first choice has reached its limit.
func (p *publisher) pickOther(op *wire.Op, queue string) *group {
	for {
		e := p.cache.lookup(op.Subject)
		q := e.queue(queue)
		if q == nil {
			return nil
		}
		g := q.pick()
		if g == nil {
			return nil
		}
		if g.set.batch != p.batch.n {
			p.batch.touch(g.set)
			if !p.cache.index.Fresh(e.stamp) {
				continue
			}
		}
		if p.claim(g) {
			return g
		}
	}
}

// relay renders a message for a peer.
func (p *publisher) relay(g *group, prefix []byte, op *wire.Op, tail []byte, size int) {
	if len(g.queueNames) > 0 {
		line := append(p.line[:0], prefix...)
		if len(op.Reply) > 0 {
			line = append(line, '+', ' ')
			line = append(line, op.Reply...)
			tail = tail[len(op.Reply)+1:] // the tail begins with the reply
		} else {
			line = append(line, '|')
		}
		for _, name := range g.queueNames {
			line = append(line, ' ')
			line = append(line, name...)
		}
		line = append(line, ' ')
		p.line, prefix = line, line
	}
	p.batch.add(g, prefix, tail, size)
}

package pubsub

import (
	"cmp"
	"slices"

	"shoal/node/pubsub/accountconf"
	"shoal/node/pubsub/msgtrace"
	"shoal/subjects"
	"shoal/wire"
)

// traceReceivers records the chosen receivers in the trace. It renders the message for peers itself, because
// each gets a different hop number. It leaves the clients that get the message in p.picks, and returns the
// number of other receivers.
func (p *publisher) traceReceivers(op *wire.Op) (others int) {
	t := p.trace
	p.traceExcluded(op)
	clients := p.clients[:0]
	for _, g := range p.picks {
		switch {
		case g.routed:
			continue
		case t.Only:
			others += len(g.subs)
		default:
			clients = append(clients, g)
		}
		for _, s := range g.subs {
			traceClient(t, p.cache.account, g, s, op)
		}
	}
	for _, g := range p.picks {
		if !g.routed {
			continue
		}
		for _, s := range g.subs {
			others += p.relayTraced(p.cache.routedGroup(op.Subject, s, false), op)
		}
	}
	for _, g := range p.peers {
		others += p.relayTraced(g, op)
	}
	p.clients, p.picks, p.peers = clients, clients, p.peers[:0]
	return others
}

// traceClient records a chosen subscription that matched in the account in.
func traceClient(t *msgtrace.Trace, in *account, g *group, s *subscription, op *wire.Op) {
	if s.session.isLocal {
		return // part of this server
	}
	if s.account.Load() == in {
		traceEgress(t, s, s.subject, "")
		return
	}
	to := cmp.Or(g.localSubject, string(op.Subject))
	t.AddStream(s.account.Load().name, to)
	if subject, ok := s.traceableShadow(in, string(op.Subject)); ok {
		traceEgress(t, s, subject, "")
	}
}

// traceableShadow returns the pattern of the shadow that matches subject in another account, and whether all
// imports on the way allow tracing.
func (s *subscription) traceableShadow(in *account, subject string) (pattern string, ok bool) {
	x := s.extras.Load()
	if x == nil {
		return "", false
	}
	i := slices.IndexFunc(x.shadows, func(shadow *subscription) bool {
		return shadow.account.Load() == in && subjects.Match(shadow.subject, subject)
	})
	if i < 0 {
		return "", false
	}
	shadow := x.shadows[i].extras.Load()
	for shadow.trace && shadow.parent != nil {
		shadow = shadow.parent.extras.Load()
	}
	return x.shadows[i].subject, shadow.trace
}

// traceEgress records a client's subscription that matched by pattern. why is the reason if it does not get
// the message.
func traceEgress(t *msgtrace.Trace, s *subscription, pattern, why string) {
	t.AddEgress(&msgtrace.Egress{Kind: msgtrace.Client, ID: s.session.ID, Name: s.session.peer().Name,
		Account: s.account.Load().name, Subscription: pattern, Queue: s.queue, Error: why})
}

// traceExcluded records the matching subscriptions that do not get the message.
func (p *publisher) traceExcluded(op *wire.Op) {
	c := &p.cache
	c.index.Match(op.Subject, &c.result)
	for _, s := range c.result.Plain {
		x := s.extras.Load()
		switch {
		case s.session.isRoute, s.account.Load() != c.account, x != nil && x.origin != nil:
		case c.isExcluded(s, op.Subject):
			traceEgress(p.trace, s, s.subject, msgtrace.NoEcho)
		case x != nil && x.filter != nil && x.filter.Denies(string(op.Subject)):
			traceEgress(p.trace, s, s.subject, msgtrace.Denied)
		}
	}
}

// relayTraced renders the message for the peer of g, and returns the number of receivers: 1, or 0 if it is
// not sent.
func (p *publisher) relayTraced(g *group, op *wire.Op) int {
	t, to := p.trace, g.subs[0].session
	peer := to.peer()
	e := &msgtrace.Egress{Kind: msgtrace.Route, ID: to.ID, Name: peer.Name}
	t.AddEgress(e)
	hopped := *op
	switch canTrace := peer.Proto >= TraceProto && !g.noHeaders; {
	case !canTrace && t.Only:
		e.Error = msgtrace.SkippedUnsupported
		return 0
	case !canTrace:
		e.Error = msgtrace.SentUnsupported
	}
	if g.noHeaders {
		p.tail = op.AppendStrippedTail(p.tail[:0])
		p.relay(g, g.barePrefix, op, p.tail, len(op.Payload)-op.HeaderLen)
	} else {
		hopped.SetHeader(msgtrace.HopHeader, e.Hop)
		p.tail = hopped.AppendTail(p.tail[:0], true)
		p.relay(g, g.prefix, &hopped, p.tail, len(hopped.Payload))
	}
	p.cache.routed.Sent(1, len(op.Payload))
	if p.batch.full {
		p.batch.flushPart()
	}
	return 1
}

// traceForward records that a message goes to another account: a request through the import by, or a response
// if by is nil. If the import allows tracing, peers report through a reply subject in that account. Otherwise
// tracing is suspended until resumeTrace, and a trace-only message stops here, which the result reports.
func (p *publisher) traceForward(to *account, op *wire.Op, from []byte, by *accountconf.Service) (stop bool) {
	t := p.trace
	t.AddService(to.name, string(from), string(op.Subject))
	switch {
	case by != nil && by.AllowTrace:
		subject := p.expectReply(to, t.CurrentDest(), false, by.Threshold)
		t.PushDest(subject)
		op.SetHeader(msgtrace.DestHeader, subject)
	case t.Only:
		return true
	default:
		p.trace = nil
		op.SetHeader(msgtrace.DestHeader, msgtrace.Disabled)
	}
	return false
}

// resumeTrace undoes traceForward. t may be nil.
func (p *publisher) resumeTrace(t *msgtrace.Trace, from *account) {
	if p.trace != nil {
		if subject, used := t.PopDest(); !used {
			from.replies.Drop(subject) // no peer will report
		}
	}
	p.trace = t
}

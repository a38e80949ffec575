package pubsub

import (
	"time"

	"shoal/node/pubsub/accountconf"
	"shoal/node/pubsub/replies"
	"shoal/wire"
)

// forwarding describes how a subject's messages are mapped or passed to other accounts. Few subjects have
// one.
type forwarding struct {
	mapping  *accountconf.Mapper    // replaces the subject
	services []*accountconf.Service // the message goes to other accounts
	reply    bool                   // the message responds to a request from another account
}

// forwardingOf returns the forwarding of a subject, or nil.
func (c *cache) forwardingOf(subject []byte) *forwarding {
	mapping, services := c.account.config.Load().Match(subject)
	reply := hasPrefix(subject, c.account.replies.Prefix())
	if mapping == nil && len(services) == 0 && !reply {
		return nil
	}
	return &forwarding{mapping, services, reply}
}

// lookup applies the current account's mapping to op.Subject and returns the receivers.
func (p *publisher) lookup(op *wire.Op) *entry {
	e := p.cache.lookup(op.Subject)
	if f := e.forwarding; f != nil && f.mapping != nil {
		op.Subject = []byte(f.mapping.Pick(string(op.Subject)))
		if p.trace != nil {
			p.trace.AddMapping(string(op.Subject))
		}
		e = p.cache.lookup(op.Subject)
	}
	return e
}

// deliverAll delivers a message in the current account, and forwards it if it is a request to an imported
// service or a response from an exported one. It reports whether there was a receiver.
func (p *publisher) deliverAll(e *entry, op *wire.Op, depth int) bool {
	f := e.forwarding // deliver may reuse e for another subject
	delivered := p.deliver(e, op)
	if f == nil {
		return delivered
	}
	if f.reply && p.forwardResponse(op) {
		delivered = true
	}
	if depth > 0 {
		for _, s := range f.services {
			if p.forwardRequest(s, op, depth-1) {
				delivered = true
			}
		}
	}
	return delivered
}

// forwardRequest delivers a request in the service's account.
func (p *publisher) forwardRequest(s *accountconf.Service, op *wire.Op, depth int) bool {
	if s.UserInfo {
		return p.respondUserInfo(op)
	}
	subject, ok := s.ToExporter.Apply(string(op.Subject))
	if !ok {
		return false
	}
	previous := p.cache.pageKey
	to := p.cache.self.broker.accounts.get(s.Exporter)
	request := *op
	request.Subject, request.Tail = []byte(subject), nil
	traced := p.trace
	if traced != nil && p.traceForward(to, &request, op.Subject, s) {
		return true
	}
	p.addRequestInfo(&request)
	p.redirectReply(&request, to, s.Once, s.Threshold)
	p.cache.useAccount(to)
	delivered := p.deliverAll(p.lookup(&request), &request, depth)
	p.cache.usePage(previous)
	p.resumeTrace(traced, to)
	if !delivered || traced != nil && traced.Only {
		to.replies.Drop(string(request.Reply))
	}
	return delivered
}

// redirectReply replaces the reply subject of a message with one in the destination account. A pushed message
// keeps its reply subject, from which clients read its sequence.
func (p *publisher) redirectReply(op *wire.Op, other *account, once bool, threshold time.Duration) {
	if len(op.Reply) > 0 && p.pushedSubject == nil {
		op.Reply, op.Tail = []byte(p.expectReply(other, string(op.Reply), once, threshold)), nil
	}
}

// expectReply returns a new subject in another account whose messages go to reply in the current one.
func (p *publisher) expectReply(other *account, reply string, once bool, threshold time.Duration) string {
	subject, first := other.replies.Expect(replies.Reply{Account: p.cache.account.name, To: reply, Once: once, Threshold: threshold})
	p.batch.interestChanged = p.batch.interestChanged || first
	return subject
}

// forwardResponse delivers a service's response in the requester's account.
func (p *publisher) forwardResponse(op *wire.Op) bool {
	previous := p.cache.pageKey
	here := previous.account
	r, ok := here.replies.Take(string(op.Subject))
	if !ok {
		return false
	}
	to := here.broker.accounts.get(r.Account)
	response := *op
	response.Subject, response.Queues = []byte(r.To), nil
	traced := p.trace
	if traced != nil && p.traceForward(to, &response, op.Subject, nil) {
		return true
	}
	p.redirectReply(&response, to, r.Once, r.Threshold)
	p.cache.useAccountForResponse(to)
	delivered := p.deliverAll(p.cache.lookup(response.Subject), &response, 0)
	p.cache.usePage(previous)
	p.trace = traced
	if !delivered {
		to.replies.Drop(string(response.Reply))
	}
	if !delivered || len(op.Payload) == 0 && p.pushedSubject == nil { // an empty message ends a stream
		here.replies.Drop(string(op.Subject))
	}
	return delivered
}

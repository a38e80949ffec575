package pubsub

import (
	"fmt"
	"time"

	"shoal/subjects"
	"shoal/wire"
)

// publish executes PUB and HPUB.
func (c *Client) publish(p *publisher, op *wire.Op) {
	p.msgs++
	p.bytes += uint64(len(op.Payload))

	if c.pedantic && !isLiteral(op.Subject) {
		c.refuse(p, wire.TextInvalidPublishSubject)
	}
	e := p.lookup(op) // permissions apply to the mapped subject
	if e.denied && !c.useResponse(op.Subject) {
		c.refusePublish(p, fmt.Sprintf("%s%q", wire.TextPermissionPublish, op.Subject))
		return
	}
	if isReservedReply(op.Reply) {
		c.refusePublish(p, fmt.Sprintf("%s%q", wire.TextPermissionReply, op.Reply))
		return
	}
	c.ok(p)
	delivered := p.deliverAll(e, op, maxImportDepth)
	if !delivered && len(op.Reply) > 0 && c.wantsNoResponders {
		c.noResponders(p, op)
	}
}

// useResponse consumes a permission of allow_responses for subject, and reports whether there was one.
func (c *Client) useResponse(subject []byte) bool {
	owes := c.responses.Load()
	return owes != nil && !isReservedSubject(subject) && owes.Use(string(subject), time.Now())
}

// isLiteral reports whether a subject has neither empty tokens nor wildcards.
func isLiteral(subject []byte) bool {
	return subjects.Publishable(subject) && !subjects.HasWildcard(subject)
}

// noResponders sends status 503 to the client's reply subscription, to report that its request had no
// receiver.
func (c *Client) noResponders(p *publisher, op *wire.Op) {
	var waiting *subscription
	p.cache.index.Match(op.Reply, &p.cache.result)
	for _, s := range p.cache.result.Plain {
		if s.session == &c.Session && !s.isExhausted() {
			waiting = s
			break
		}
	}
	if waiting == nil {
		return
	}
	header := "NATS/1.0 503\r\nNats-Subject: " + string(op.Subject) + "\r\n\r\n"
	answer := wire.Op{
		Verb:      wire.HMsg,
		Subject:   op.Reply,
		SID:       []byte(waiting.sid),
		HeaderLen: len(header),
		Payload:   []byte(header),
	}
	if p.cache.isObjectChunk(op.Subject) {
		answer.Verb, answer.HeaderLen, answer.Payload = wire.Msg, 0, []byte(chunkRefusal)
	}
	p.batch.reply(answer.Append(nil))
}

// reservedQueue is a queue group name that nats-server reserves.
const reservedQueue = "_sys_"

// isReservedSubject reports whether a subject is reserved for traffic between servers.
func isReservedSubject(subject []byte) bool {
	return hasPrefix(subject, ControlPrefix) || hasPrefix(subject, "_GR_.") || hasPrefix(subject, "$GR.") || hasPrefix(subject, "$NRG.")
}

// isReservedReply reports whether a reply subject is forbidden for clients.
func isReservedReply(reply []byte) bool {
	return hasPrefix(reply, "_R_.") || hasPrefix(reply, "_GR_.") || hasPrefix(reply, "$GR.") ||
		hasPrefix(reply, "$JS.ACK.")
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

package pubsub

import (
	"bytes"
	"fmt"
	"slices"

	"shoal/wire"
)

// The headers by which messages are traced.
const (
	// traceDestHeader has the subject by which servers tell what becomes of the message.
	traceDestHeader = "Nats-Trace-Dest"
	// traceOnlyHeader says that clients do not get it.
	traceOnlyHeader = "Nats-Trace-Only"
	// traceHopHeader is added by servers: on its way from a to b and on to c, the message is 1 at b, 1.1 at c.
	traceHopHeader = "Nats-Trace-Hop"
	// traceDisabled is in place of a subject if the message is not to be traced any more.
	traceDisabled = "trace disabled"
	// TraceProto is the version of the protocol of routes from which on servers trace messages.
	TraceProto = 3
)

// traceMark is the end of traceDestHeader. Its first letter is a rare one, so that it is soon found missing.
var traceMark = []byte("Trace-Dest:")

// wantsTrace reports whether a message with headers may have to be traced. All of them pass here, so it does
// no more than look for some bytes.
func (a *account) wantsTrace(op *wire.Op) bool {
	block := op.Payload[:op.HeaderLen]
	return bytes.Contains(block, traceMark) || a.terms.Load().trace.dest != "" && hasParent(block)
}

// publishTraced is publish for a message whose sender wants to know what becomes of it.
func (c *Client) publishTraced(w *publisher, op *wire.Op) {
	if c.broker.system == nil {
		c.publish(w, op)
		return
	}
	t, only := c.startTrace(c.home.Load(), traceClient, c.peer().Name, op)
	switch {
	case t != nil && !t.parent && w.cache.deniesTrace(t.dests[0].subject):
		c.refuse(w, fmt.Sprintf("%s%q", wire.TextPermissionPublish, t.dests[0].subject))
	case t != nil:
		w.traced = t
		c.publish(w, op)
		w.endTrace(t)
		return
	case !only:
		c.publish(w, op)
		return
	}
	w.msgs++
	w.bytes += uint64(len(op.Payload))
}

// deniesTrace reports whether the reader's client may not publish to the subject that a trace is sent to, or to
// one that a mapping may replace it by.
func (c *cache) deniesTrace(dest string) bool {
	subjects := []string{dest}
	if d := c.detourOf([]byte(dest)); d != nil && d.mapping != nil {
		subjects = d.mapping.results(dest)
	}
	return slices.ContainsFunc(subjects, func(subject string) bool { return c.denied([]byte(subject)) })
}

// refusePublish tells a client that it may not publish what it has sent.
func (c *Client) refusePublish(w *publisher, text string) {
	c.refuse(w, text)
	if w.traced != nil {
		w.traced.ingress.Error = text
	}
}

// deliverTraced is deliver for a message whose sender wants to know what becomes of it.
func (r *Route) deliverTraced(w *publisher, a *account, op *wire.Op) {
	if !a.configured.Load() || r.broker.system == nil {
		r.deliver(w, op)
		return
	}
	t, only := r.startTrace(a, traceRoute, r.peer().Name, op)
	if t != nil && reservedSubject([]byte(t.dests[0].subject)) {
		t, only = nil, true
	}
	switch {
	case t != nil:
		w.traced = t
		r.deliver(w, op)
		w.endTrace(t)
	case !only:
		r.deliver(w, op)
	}
}

package pubsub

import (
	"fmt"
	"log/slog"
	"slices"

	"shoal/node/pubsub/msgtrace"
	"shoal/wire"
)

// TraceProto is the first version of the route protocol with message tracing.
const TraceProto = 3

// startTrace begins the trace of a message in an account, see [msgtrace.Policy.Start].
func (c *Session) startTrace(a *account, kind int, op *wire.Op) (t *msgtrace.Trace, only bool) {
	in := msgtrace.Ingress{Kind: kind, ID: c.ID, Name: c.peer().Name, Account: a.name}
	t, only, err := a.config.Load().Trace.Start(op, in, c.broker.options().MaxControlLine)
	if err != nil {
		c.Log(slog.LevelError, "A message cannot be traced: "+err.Error())
	}
	return t, only
}

// endTrace publishes the report on the current message.
func (p *publisher) endTrace(t *msgtrace.Trace) {
	p.trace = nil
	p.cache.self.broker.system.Traced(t.Ingress.Account, t.Dest, &t.Report)
}

// publishTraced is publish for a message that may ask for a trace.
func (c *Client) publishTraced(p *publisher, op *wire.Op) {
	if c.broker.system == nil {
		c.publish(p, op)
		return
	}
	t, only := c.startTrace(c.account.Load(), msgtrace.Client, op)
	switch {
	case t != nil && !t.FromParent && p.cache.deniesTrace(t.Dest):
		c.refuse(p, fmt.Sprintf("%s%q", wire.TextPermissionPublish, t.Dest))
	case t != nil:
		p.trace = t
		c.publish(p, op)
		p.endTrace(t)
		return
	case !only:
		c.publish(p, op)
		return
	}
	p.msgs++
	p.bytes += uint64(len(op.Payload))
}

// deniesTrace reports whether the reader's client may not publish to a trace's destination, after any
// possible mapping.
func (c *cache) deniesTrace(dest string) bool {
	subjects := []string{dest}
	if f := c.forwardingOf([]byte(dest)); f != nil && f.mapping != nil {
		subjects = f.mapping.Results(dest)
	}
	return slices.ContainsFunc(subjects, func(subject string) bool { return c.isDenied([]byte(subject)) })
}

// refusePublish reports a denied message to the client and in the trace.
func (c *Client) refusePublish(p *publisher, text string) {
	c.refuse(p, text)
	if p.trace != nil {
		p.trace.Ingress.Error = text
	}
}

// deliverTraced is deliver for a message that may ask for a trace.
func (r *Route) deliverTraced(p *publisher, a *account, op *wire.Op) {
	if !a.configured.Load() || r.broker.system == nil {
		r.deliver(p, op)
		return
	}
	t, only := r.startTrace(a, msgtrace.Route, op)
	if t != nil && isReservedSubject([]byte(t.Dest)) {
		t, only = nil, true
	}
	switch {
	case t != nil:
		p.trace = t
		r.deliver(p, op)
		p.endTrace(t)
	case !only:
		r.deliver(p, op)
	}
}

package pubsub

import (
	"cmp"
	"net"
	"sync/atomic"
	"time"

	"shoal/node/pubsub/snapshot"
	"shoal/node/transport"
	"shoal/wire"
)

// Inherited is a connection from another process.
type Inherited struct {
	Socket       net.Conn
	Certificates transport.Certificates
	// Changes must be valid. If their ID is 0, the session gets a new one.
	Changes *snapshot.Changes
}

// Restore is [Client.Open] for an inherited connection. connect is its CONNECT, or nil. [Client.Login],
// [Session.Apply] and [Session.Serve] with [transport.Conn.AwaitTurn] follow.
func (c *Client) Restore(b *Broker, h Handler, from Inherited, connect *wire.ConnectOptions, stage Stage) error {
	c.client, c.connected = c, connect != nil
	c.setOptions(cmp.Or(connect, &wire.DefaultConnect))
	if err := c.restore(b, h, from, &b.limits.client); err != nil {
		return err
	}
	c.stage.Store(stage)
	b.accounts.global.clients.Add(1)
	b.sessions.addClient(c)
	return nil
}

// Restore is [Route.Open] for an inherited route. It is trusted and has joined. The table of [Broker.Interest] must be
// paused.
func (r *Route) Restore(b *Broker, h Handler, from Inherited, scope Scope) error {
	r.route, r.isRoute, r.scope, r.trusted = r, true, scope, true
	if err := r.restore(b, h, from, &b.limits.route); err != nil {
		return err
	}
	r.stage.Store(Established)
	r.watch.init(r)
	b.sessions.addRoute(r)
	r.Join()
	return nil
}

func (c *Session) restore(b *Broker, h Handler, from Inherited, limits *atomic.Pointer[transport.Limits]) error {
	state := from.Changes.State
	if state.ID == 0 {
		state.ID = b.sessions.newID()
	}
	c.broker, c.handler = b, h
	c.account.Store(b.accounts.global)
	return c.Conn.Restore(b.Engine, from.Socket, &state, from.Certificates, owner{c}, limits)
}

// Apply brings a restored session up to date before its reader has its turn. The changes must be valid. As in a
// reload, a subscription that the permissions deny ends with -ERR.
func (c *Session) Apply(s *snapshot.Changes) {
	c.Update(&s.State, s.Unread)
	if s.Peer != c.peer() {
		c.remote.Store(new(s.Peer))
	}
	c.headers.Store(s.Headers)
	c.lastActive.Store(s.LastActive)
	c.inMsgs.Store(s.InMsgs)
	c.inBytes.Store(s.InBytes)
	c.liveness.Restore(s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT)
	if c.isRoute { // the next message for a queue group detects silence again
		c.penalties.reasons.Store(uint32(s.Penalties & (PenaltyLeaving | PenaltyDraining)))
	}
	if c.Ending() != nil {
		return // the new settings have refused the session
	}
	for _, sid := range s.Ended {
		if sub := c.subs.get([]byte(sid)); sub != nil {
			c.endSubscription(sub)
		}
	}
	c.broker.BlockReload()
	defer c.broker.UnblockReload()
	for i := range s.Subscriptions {
		c.restoreSubscription(&s.Subscriptions[i])
	}
	if r := c.responses.Load(); r != nil {
		r.End(s.EndedResponses)
		for _, v := range s.Responses {
			r.Restore(v.Subject, v.Left, v.Expires, time.Now())
		}
	}
}

func (c *Session) restoreSubscription(v *snapshot.Subscription) {
	s := c.subs.get([]byte(v.SID))
	isNew := s == nil
	if isNew {
		s = &subscription{session: c, subject: v.Subject, queue: v.Queue, sid: v.SID, leaf: v.Leaf}
	}
	s.delivered.Store(v.Msgs)
	s.limit.Store(v.Max)
	s.weight.Store(v.Weight)
	switch {
	case !isNew, v.Subject == "":
	case c.isRoute:
		c.route.insertInterest(s, c.broker.accounts.getOrCreate(v.Account))
	case c.client.maySubscribe(s.subject, s.queue):
		c.client.insertSubscription(s)
	default:
		c.client.reportRevoked(s)
	}
}

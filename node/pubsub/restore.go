package pubsub

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"
	"unique"

	"shoal/node/auth"
	"shoal/node/pubsub/interest"
	"shoal/node/pubsub/pings"
	"shoal/node/transport"
)

// Restore sets up a zero Client from a state, in place of [Client.Open] and [Client.Login]. The caller blocks
// reloads, and [Session.Serve] must follow. After an error, nc and the broker's sessions are untouched.
//
// As in a reload, id decides the account and the permissions, and a subscription that they deny ends with -ERR.
// The client keeps its counters. The broker's totals get the earlier traffic only from [Broker.RestoreAccounts].
func (c *Client) Restore(b *Broker, nc net.Conn, h Handler, s ClientState, id *auth.Identity) error {
	if err := s.Validate(); err != nil {
		return err
	}
	a, rules := b.accounts.forIdentity(id)
	if a == nil {
		return invalidState("Account %q is not configured", id.Account)
	}
	if n := a.clients.Add(1); id != nil && !a.config.Load().Admits(n) {
		a.clients.Add(-1)
		return fmt.Errorf("pubsub: Account %q is full: %w", a.name, errAccountFull)
	}
	c.client = c
	if err := c.restore(b, nc, h, &s.SessionState, a, &b.limits.client); err != nil {
		a.clients.Add(-1)
		return err
	}
	c.connected, c.verbose, c.pedantic, c.wantsNoResponders, c.noEcho = s.Connected, s.Verbose, s.Pedantic, s.NoResponders, s.NoEcho
	c.identity.Store(id)
	c.setRules(rules)
	if r := c.responses.Load(); r != nil {
		for _, v := range s.Responses {
			r.Restore(string(v.Subject), v.Left, v.Expires, time.Now())
		}
	}
	b.sessions.addClient(c)
	for _, v := range s.Subscriptions {
		if sub := c.restoreSubscription(&v, a, rules); c.maySubscribe(sub.subject, sub.queue) {
			c.subs.add(sub)
			a.subscribe(sub)
		} else {
			c.reportRevoked(sub)
		}
	}
	b.interest.Announce()
	return nil
}

// Restore sets up a zero Route from a state, in place of [Route.Open]. The route is trusted and has joined: the peer
// is sent the difference between s.Announced and the interest of b. Restore clients first to keep it small.
//
// The caller must not block reloads. [Session.Serve] must follow. After an error, nc and the broker's sessions are
// untouched.
func (r *Route) Restore(b *Broker, nc net.Conn, h Handler, s RouteState) error {
	if err := s.Validate(); err != nil {
		return err
	}
	if !b.options().Clustered {
		return errors.New("pubsub: cannot restore a route: Clustered is not set")
	}
	r.route, r.isRoute = r, true
	if err := r.restore(b, nc, h, &s.SessionState, b.accounts.global, &b.limits.route); err != nil {
		return err
	}
	r.scope, r.trusted = s.Scope, true
	r.penalties.set(s.Penalties&^PenaltySilent, true) // the next message for a queue group detects silence again
	r.watch.init(r)
	r.joined.Store(true)
	known := make(map[interest.Topic]int, len(s.Announced))
	for _, v := range s.Announced {
		known[interest.Topic{Account: unique.Make(string(v.Account)), Subject: string(v.Subject), Queue: string(v.Queue)}] = v.Weight
	}
	b.interest.Attach(&r.Conn, r.scope, known) // first, so that no message overtakes the interest in its reply

	b.BlockReload()
	defer b.UnblockReload()
	b.sessions.addRoute(r)
	rules := b.routeRules.Load()
	for _, v := range s.Subscriptions {
		if a := b.accounts.getOrCreateForPeer(string(v.Account)); a != nil && r.checkExport(rules, string(v.Subject)) {
			sub := r.restoreSubscription(&v, a, rules)
			a.index.Insert(sub.subject, sub.queue, sub)
			r.subs.add(sub)
		}
	}
	return nil
}

func (c *Session) restore(b *Broker, nc net.Conn, h Handler, s *SessionState, a *account, limits *atomic.Pointer[transport.Limits]) error {
	if !b.sessions.reserveID(s.ID) {
		return invalidState("ID %d is in use", s.ID)
	}
	c.broker, c.handler = b, h
	c.account.Store(a)
	if err := c.Conn.Restore(b.Engine, nc, s.State, owner{c}, limits); err != nil {
		b.sessions.releaseID(s.ID)
		return err
	}
	c.remote.Store(new(s.Peer))
	c.headers.Store(s.Headers)
	c.lastActive.Store(s.LastActive)
	c.inMsgs.Store(s.InMsgs)
	c.inBytes.Store(s.InBytes)
	c.liveness = pings.Restore(s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT)
	return nil
}

func (c *Session) restoreSubscription(v *SubscriptionState, a *account, rules *auth.Rules) *subscription {
	s := &subscription{session: c, subject: string(v.Subject), queue: string(v.Queue), sid: string(v.SID), leaf: v.Leaf}
	s.account.Store(a)
	s.delivered.Store(v.Msgs)
	s.limit.Store(v.Max)
	s.weight.Store(int32(v.Weight))
	s.setFilter(rules)
	return s
}

package pubsub

import (
	"cmp"
	"fmt"
	"log/slog"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// renewRules has the client obey rules that may be those that it obeys already.
func (c *Client) renewRules(rules *auth.Rules) {
	before, owes := c.rules.Load(), c.owes.Load()
	c.obey(rules)
	if owes != nil && rules != nil && rules.Responses() != nil && *rules.Responses() == *before.Responses() {
		c.owes.Store(owes) // what the client was asked it may still answer
	}
}

// keep reports whether the client may keep a subscription, with what it may receive by it. Otherwise the
// subscription ends, and the client is told.
func (c *Client) keep(s *subscription) bool {
	if c.maySubscribe(s.subject, s.queue) {
		s.filterBy(c.rules.Load())
		return true
	}
	if c.subs.remove(s) {
		s.takeOut()
		c.reportRevoked(s)
	}
	return false
}

// reportRevoked tells the client that new permissions have ended a subscription.
func (c *Client) reportRevoked(s *subscription) {
	text := refusedSubscription(s.subject, s.queue) + fmt.Sprintf(" (sid %q)", s.sid)
	c.Log(slog.LevelError, text)
	c.SendLine(wire.AppendErr(nil, text))
}

// obey has the client keep to rules, nil if it may do everything.
func (c *Client) obey(rules *auth.Rules) {
	c.rules.Store(rules)
	c.owes.Store(nil)
	if rules != nil {
		if rule := rules.Responses(); rule != nil {
			c.owes.Store(auth.NewResponses(*rule))
		}
	}
}

// tooManyOfAccount is how clients end that are more than their account may have.
var tooManyOfAccount = &transport.Ending{Reason: transport.ReasonMaxAccountConnections, Text: wire.TextMaxAccountConnections}

// excludes reports whether n clients are too many.
func (l *AccountLimits) excludes(n int64) bool {
	return l.MaxConnections > 0 && n > int64(l.MaxConnections)
}

// maySubscribe reports whether the client has the permission to subscribe.
func (c *Client) maySubscribe(subject, queue string) bool {
	rules := c.rules.Load()
	return rules == nil || rules.MaySubscribe(subject, queue)
}

// refusedSubscription is what a client is told that may not subscribe.
func refusedSubscription(subject, queue string) string {
	text := fmt.Sprintf("%s%q", wire.TextPermissionSubscribe, subject)
	if queue != "" {
		text += fmt.Sprintf(" using queue %q", queue)
	}
	return text
}

// exports reports whether the other side may have what it is interested in.
func (r *Route) exports(rules *auth.Rules, subject string) bool {
	if rules == nil || rules.MaySubscribe(subject, "") {
		return true
	}
	r.Log(slog.LevelDebug, "Ignored interest of the peer, which the permissions do not export", slog.String("subject", subject))
	return false
}

// keeps reports whether a peer must not get messages on a subject although its interest matches it.
func (s *subscription) keeps(subject []byte) bool {
	x := s.special.Load()
	return x != nil && x.filter.Denies(string(subject))
}

// Identity returns the client's user, or nil if it needs no login.
func (c *Client) Identity() *auth.Identity { return c.identity.Load() }

// Login gives the client the account and the permissions of id. If the account changes, all subscriptions end.
// nil resets a client that has sent nothing to the global account, without restrictions. The caller blocks
// reloads, or runs within one.
func (c *Client) Login(id *auth.Identity) error {
	a, rules := c.broker.accounts.of(id)
	if a == nil {
		err := fmt.Errorf("user %q belongs to account %q, which does not exist", id.User, id.Account)
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization, Err: err}
	}
	if old := c.home.Load(); old != a {
		if n := a.clients.Add(1); id != nil && a.terms.Load().limits.excludes(n) {
			a.clients.Add(-1)
			return tooManyOfAccount
		}
		old.clients.Add(-1)
		c.takeOutAll()
		c.broker.sessions.moves(c, a)
	}
	c.identity.Store(id)
	c.obey(rules)
	return nil
}

// of returns the account and the permissions of an identity. The account is nil if it is not configured.
func (t *accounts) of(id *auth.Identity) (*account, *auth.Rules) {
	if id == nil {
		return t.global, nil
	}
	if name := cmp.Or(id.Account, GlobalAccount); t.has(name) {
		return t.get(name), id.Rules
	}
	return nil, nil
}

// RestrictRoutes sets the permissions of all routes. The publish rules select the interest that peers are told.
// The subscribe rules select the interest of peers that counts. nil allows everything.
func (b *Broker) RestrictRoutes(rules *auth.Rules) {
	b.accounts.changing.Lock()
	b.routeRules.Store(rules)
	for _, r := range b.sessions.allRoutes() {
		for _, s := range r.subs.all() {
			switch {
			case rules == nil || rules.MaySubscribe(s.subject, ""):
				s.filterBy(rules)
				s.invalidate()
			case r.subs.remove(s):
				s.takeOut()
			}
		}
	}
	b.accounts.changing.Unlock()
	b.interest.restrict(b.Engine, rules)
}

package pubsub

import (
	"cmp"
	"fmt"
	"log/slog"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// renewRules is like setRules, but keeps the open responses if allow_responses is unchanged.
func (c *Client) renewRules(rules *auth.Rules) {
	before, owes := c.rules.Load(), c.responses.Load()
	c.setRules(rules)
	if owes != nil && rules != nil && rules.Responses() != nil && *rules.Responses() == *before.Responses() {
		c.responses.Store(owes)
	}
}

// reauthorize applies the client's permissions to a subscription. If they deny it, reauthorize ends it, sends
// -ERR and reports false.
func (c *Client) reauthorize(s *subscription) bool {
	if c.maySubscribe(s.subject, s.queue) {
		s.setFilter(c.rules.Load())
		return true
	}
	if c.subs.remove(s) {
		s.unindex()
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

// setRules sets the client's permissions. nil allows everything.
func (c *Client) setRules(rules *auth.Rules) {
	c.rules.Store(rules)
	c.responses.Store(nil)
	if rules != nil {
		if rule := rules.Responses(); rule != nil {
			c.responses.Store(auth.NewResponses(*rule))
		}
	}
}

// errAccountFull ends a client that exceeds the connection limit of its account.
var errAccountFull = &transport.Ending{Reason: transport.ReasonMaxAccountConnections, Text: wire.TextMaxAccountConnections}

// maySubscribe reports whether the client has the permission to subscribe.
func (c *Client) maySubscribe(subject, queue string) bool {
	rules := c.rules.Load()
	return rules == nil || rules.MaySubscribe(subject, queue)
}

// refusedSubscription returns the error text for a denied subscription.
func refusedSubscription(subject, queue string) string {
	text := fmt.Sprintf("%s%q", wire.TextPermissionSubscribe, subject)
	if queue != "" {
		text += fmt.Sprintf(" using queue %q", queue)
	}
	return text
}

// checkExport reports whether the route permissions accept the peer's interest in subject, and logs a
// refusal.
func (r *Route) checkExport(rules *auth.Rules, subject string) bool {
	if rules == nil || rules.MaySubscribe(subject, "") {
		return true
	}
	r.Log(slog.LevelDebug, "Ignored interest of the peer, which the permissions do not export", slog.String("subject", subject))
	return false
}

// isFiltered reports whether the route permissions deny a subject that matches a peer's interest.
func (s *subscription) isFiltered(subject []byte) bool {
	x := s.extras.Load()
	return x != nil && x.filter.Denies(string(subject))
}

// Identity returns the client's user, or nil if it needs no login.
func (c *Client) Identity() *auth.Identity { return c.identity.Load() }

// Login gives the client the account and the permissions of id. If the account changes, all subscriptions end.
// nil resets a client that has sent nothing to the global account, without restrictions. The caller blocks
// reloads, or runs within one.
func (c *Client) Login(id *auth.Identity) error {
	a, rules := c.broker.accounts.forIdentity(id)
	if a == nil {
		err := fmt.Errorf("user %q belongs to account %q, which does not exist", id.User, id.Account)
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Text: wire.TextAuthorization, Err: err}
	}
	if old := c.account.Load(); old != a {
		if n := a.clients.Add(1); id != nil && !a.config.Load().Admits(n) {
			a.clients.Add(-1)
			return errAccountFull
		}
		old.clients.Add(-1)
		c.unsubscribeAllLocked()
		c.broker.sessions.moveClient(c, a)
	}
	c.identity.Store(id)
	c.setRules(rules)
	return nil
}

// forIdentity returns the account and the permissions of an identity. The account is nil if it is not
// configured.
func (t *accounts) forIdentity(id *auth.Identity) (*account, *auth.Rules) {
	if id == nil {
		return t.global, nil
	}
	if name := cmp.Or(id.Account, GlobalAccount); t.has(name) {
		return t.get(name), id.Rules
	}
	return nil, nil
}

// RestrictRoutes sets the permissions of all routes. The publish rules select the interest that is announced
// to peers. The subscribe rules select the interest that is accepted from them. nil allows everything.
func (b *Broker) RestrictRoutes(rules *auth.Rules) {
	b.reconfigure(func() {
		b.routeRules.Store(rules)
		for _, r := range b.sessions.allRoutes() {
			for _, s := range r.subs.all() {
				switch {
				case rules == nil || rules.MaySubscribe(s.subject, ""):
					s.setFilter(rules)
					s.invalidate()
				case r.subs.remove(s):
					s.unindex()
				}
			}
		}
	})
	b.interest.Restrict(rules)
}

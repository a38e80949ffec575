package pubsub

import (
	"reflect"

	"shoal/node/auth"
	"shoal/node/pubsub/accountconf"
	"shoal/node/transport"
)

// Reload applies new options, except SystemAccount, Clustered and Logger. On an error nothing changes.
//
// It calls review while no client can log in or subscribe. review must pass every client that stays to the
// [Review], the oldest first. Reloads must not overlap.
func (b *Broker) Reload(o Options, review func(*Review)) error {
	old, t := b.options(), &b.accounts
	o.SystemAccount, o.Clustered, o.Logger = old.SystemAccount, old.Clustered, old.Logger
	if err := o.validate(); err != nil {
		return err
	}
	compiled, err := accountconf.Compile(o.Accounts, o.SystemAccount, o.ClusterName)
	if err != nil {
		return err
	}
	r := Review{
		clients:    make(map[*account]int64),
		newImports: !reflect.DeepEqual(importsByAccount(old.Accounts), importsByAccount(o.Accounts)),
	}

	b.reconfigure(func() {
		b.setOptions(&o)
		t.configure(compiled)
		review(&r)
		if r.newImports {
			for _, l := range b.sessions.allLocals() {
				for _, s := range l.session.subs.all() {
					s.updateShadows()
				}
			}
		}
		// This announces the new interest, before any client publishes in its new account.
		b.interest.WithdrawQueues(b.isWithdrawn)
		for _, m := range r.moves {
			m.begin()
		}
		for _, a := range t.all() {
			a.index.Invalidate(">") // readers cache permissions and mappings
		}
	})

	b.finishMoves(r.moves)
	return nil
}

// Review applies the options of a reload to connected clients.
type Review struct {
	clients    map[*account]int64 // how many stay in each account
	moves      []move
	newImports bool
}

// Renew gives a client a new identity, or nil for none. The client moves to that account with the subscriptions
// that it may keep. If the account is gone or full, Renew ends the client and reports false.
func (r *Review) Renew(c *Client, id *auth.Identity) bool {
	a, rules := c.broker.accounts.forIdentity(id)
	if a == nil {
		c.End(&transport.Ending{Reason: transport.ReasonCredentialsRevoked})
		return false
	}
	c.identity.Store(id)
	c.renewRules(rules)
	return r.admit(c, a)
}

// Keep is Renew for a client that keeps its identity and its account.
func (r *Review) Keep(c *Client) bool { return r.admit(c, c.account.Load()) }

func (r *Review) admit(c *Client, a *account) bool {
	if r.clients[a]++; !a.config.Load().Admits(r.clients[a]) {
		c.End(errAccountFull)
		return false
	}
	moving := a != c.account.Load()
	if moving {
		r.moves = append(r.moves, move{c, a})
	}
	for _, s := range c.subs.all() {
		switch {
		case !c.reauthorize(s):
		case moving:
			s.beginMove(a)
		case r.newImports:
			s.updateShadows()
		}
	}
	return true
}

func importsByAccount(list []AccountOptions) map[string][]Import {
	m := make(map[string][]Import)
	for _, o := range list {
		if len(o.Imports) > 0 {
			m[o.Name] = o.Imports
		}
	}
	return m
}

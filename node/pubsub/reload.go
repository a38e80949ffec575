package pubsub

import (
	"reflect"

	"shoal/node/auth"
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
	compiled, err := t.compile(&o)
	if err != nil {
		return err
	}
	imports := func(o AccountOptions) []Import { return o.Imports }
	r := Review{
		clients:    make(map[*account]int64),
		newImports: !reflect.DeepEqual(byAccount(old.Accounts, imports), byAccount(o.Accounts, imports)),
	}

	t.changing.Lock()
	b.setOptions(&o)
	t.configure(compiled)
	review(&r)
	if r.newImports {
		for _, l := range b.sessions.allLocals() {
			for _, s := range l.session.subs.all() {
				s.reshadow()
			}
		}
	}
	// This announces the new interest, before any client publishes in its new account.
	b.interest.withdrawQueues(b.Engine, b.isWithdrawn)
	for _, m := range r.moves {
		m.begin()
	}
	for _, a := range t.all() {
		a.index.Invalidate(">") // readers cache permissions and mappings
	}
	t.changing.Unlock()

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
	home, rules := c.broker.accounts.of(id)
	if home == nil {
		c.End(&transport.Ending{Reason: transport.ReasonCredentialsRevoked})
		return false
	}
	c.identity.Store(id)
	c.renewRules(rules)
	return r.admit(c, home)
}

// Keep is Renew for a client that keeps its identity and its account.
func (r *Review) Keep(c *Client) bool { return r.admit(c, c.home.Load()) }

func (r *Review) admit(c *Client, home *account) bool {
	if r.clients[home]++; home.terms.Load().limits.excludes(r.clients[home]) {
		c.End(tooManyOfAccount)
		return false
	}
	moving := home != c.home.Load()
	if moving {
		r.moves = append(r.moves, move{c, home})
	}
	for _, s := range c.subs.all() {
		switch {
		case !c.keep(s):
		case moving:
			s.join(home)
		case r.newImports:
			s.reshadow()
		}
	}
	return true
}

// byAccount returns what is configured of each account that has something of it.
func byAccount[T any](list []AccountOptions, of func(AccountOptions) []T) map[string][]T {
	m := make(map[string][]T)
	for _, o := range list {
		if v := of(o); len(v) > 0 {
			m[o.Name] = v
		}
	}
	return m
}

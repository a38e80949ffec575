package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"unique"

	"shoal/node/pubsub/accountconf"
	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/interest"
	"shoal/node/pubsub/replies"
	"shoal/subjects"
)

// account is a separate subject space. A client belongs to one account, and a peer has interest in any of
// them.
type account struct {
	broker *Broker
	name   string
	handle unique.Handle[string] // name, for interest.Topic
	index  *subjects.Index[*subscription]
	// config is immutable. A reload replaces it.
	config  atomic.Pointer[accountconf.Compiled]
	replies replies.Table
	// configured is set if clients may use the account. Other accounts are known only from peers or older
	// options.
	configured atomic.Bool
	watcher    atomic.Pointer[func(pattern string)] // see Broker.WatchInterest

	clients       atomic.Int64
	slowConsumers atomic.Uint64
	routed        counters.Shared
}

// maxAccounts is the number of accounts at which peers can no longer add unconfigured ones.
const maxAccounts = 1 << 14

// accounts is the table of a broker's accounts. It never shrinks.
type accounts struct {
	broker         *Broker
	global, system *account

	unconfigured accountconf.Compiled // empty

	mu     sync.Mutex // held while byName is replaced
	byName atomic.Pointer[map[string]*account]
}

// init creates the configured accounts.
func (t *accounts) init(b *Broker, opts *Options) error {
	t.broker = b
	t.byName.Store(&map[string]*account{})
	t.global, t.system = t.getOrCreate(GlobalAccount), t.getOrCreate(opts.SystemAccount)
	compiled, err := accountconf.Compile(opts.Accounts, opts.SystemAccount, opts.ClusterName)
	if err != nil {
		return err
	}
	t.configure(compiled)
	return nil
}

// configure gives every account its new configuration, and creates the missing accounts.
func (t *accounts) configure(compiled map[string]*accountconf.Compiled) {
	t.add(slices.Collect(maps.Keys(compiled))...)
	for name, a := range t.all() {
		a.configured.Store(compiled[name] != nil)
		a.config.Store(cmp.Or(compiled[name], &t.unconfigured))
	}
}

// has reports whether an account is configured.
func (t *accounts) has(name string) bool {
	a := t.get(name)
	return a != nil && a.configured.Load()
}

// get returns the account of that name, or nil.
func (t *accounts) get(name string) *account { return (*t.byName.Load())[name] }

// all returns the accounts by name. The map is immutable.
func (t *accounts) all() map[string]*account { return *t.byName.Load() }

// getOrCreate returns the named account, and creates it if necessary.
func (t *accounts) getOrCreate(name string) *account {
	if a := t.get(name); a != nil {
		return a
	}
	t.add(name)
	return t.get(name)
}

// getOrCreateForPeer is like getOrCreate, but returns nil instead of exceeding maxAccounts.
func (t *accounts) getOrCreateForPeer(name string) *account {
	if a := t.get(name); a != nil || len(t.all()) >= maxAccounts {
		return a
	}
	return t.getOrCreate(name)
}

// add creates the named accounts that do not exist yet.
func (t *accounts) add(names ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	grown := maps.Clone(t.all())
	for _, name := range names {
		if grown[name] != nil {
			continue
		}
		a := &account{broker: t.broker, name: name, handle: unique.Make(name), index: subjects.NewIndex[*subscription]()}
		a.config.Store(&t.unconfigured)
		a.replies.Init(t.broker.Engine.Alarms, func(pattern string) { t.broker.interest.Add(a.topic(pattern, ""), 1) })
		grown[name] = a
	}
	t.byName.Store(&grown)
}

// subscribe adds a client's subscription to the account, and its shadows to the exporting accounts. The
// caller holds the reload lock.
func (a *account) subscribe(s *subscription) {
	a.add(s)
	for _, shadow := range a.createShadows(s) {
		shadow.account.Load().add(shadow)
	}
}

func (a *account) add(s *subscription) {
	a.index.Insert(s.subject, s.queue, s)
	a.notifyWatcher(s)
	if !s.private {
		a.broker.interest.Add(a.topic(s.subject, s.queue), 1)
	}
}

func (a *account) remove(s *subscription) {
	if !s.private {
		a.broker.interest.Add(a.topic(s.subject, s.queue), -1)
	}
	a.index.Remove(s.subject, s.queue, s)
	a.notifyWatcher(s)
}

// unindex removes a subscription and its shadows from all accounts. The caller holds the reload lock.
func (s *subscription) unindex() {
	if s.session.isRoute {
		s.account.Load().index.Remove(s.subject, s.queue, s)
		s.account.Load().notifyWatcher(s)
		return
	}
	s.account.Load().remove(s)
	if x := s.extras.Load(); x != nil {
		if x.oldAccount != nil {
			x.oldAccount.remove(s)
		}
		for _, shadow := range x.shadows {
			shadow.account.Load().remove(shadow)
		}
	}
}

// invalidate marks the cache entries that contain the subscription as stale.
func (s *subscription) invalidate() {
	s.account.Load().index.Invalidate(s.subject)
	if x := s.extras.Load(); x != nil {
		if x.oldAccount != nil {
			x.oldAccount.index.Invalidate(s.subject)
		}
		for _, shadow := range x.shadows {
			shadow.account.Load().index.Invalidate(shadow.subject)
		}
	}
}

// len returns the number of subscriptions of clients and peers in all accounts, including shadows.
func (t *accounts) len() int {
	n := 0
	for _, a := range t.all() {
		n += a.index.Len()
	}
	return n
}

func (a *account) topic(subject, queue string) interest.Topic {
	return interest.Topic{Account: a.handle, Subject: subject, Queue: queue}
}

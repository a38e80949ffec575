package pubsub

import (
	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/interest"
	"shoal/node/pubsub/snapshot"
	"shoal/node/transport"
)

// Stage says whether a session can affect others. An upgrade waits only for those that can, so a slow handshake or
// password check does not prolong its pause.
type Stage = uint32

// The stages of a session, in their order.
const (
	Arriving    Stage = iota // it has neither subscribed nor published
	Established              // it takes part in delivery
	Gone                     // it is closing, or has moved to another process
)

// Stage returns the session's stage.
func (c *Session) Stage() Stage { return c.stage.Load() }

// Establish is called by the reader before the session's first subscription or message, between two operations. It
// waits while the engine is frozen. An error ends the session.
func (c *Session) Establish() error {
	c.SkipGate(false)
	if !c.stage.CompareAndSwap(Arriving, Established) || c.draining || !c.broker.Engine.IsFrozen() {
		return nil
	}
	if c.active != nil {
		c.finish(c.active)
	}
	return c.Pass()
}

// Rest runs a slow function, such as a password check, for which an upgrade does not wait. Only the reader may
// call it, and f must not use the session's input. If the session moves meanwhile, Rest returns an error, and the new
// process repeats the operation.
func (c *Session) Rest(f func()) error {
	if c.Stage() != Established || c.draining {
		f()
		return nil
	}
	if c.active != nil {
		c.finish(c.active)
	}
	return c.Conn.Rest(f)
}

// Handler returns the layer above the session.
func (c *Session) Handler() Handler { return c.handler }

// IsRoute reports whether the other side is a server.
func (c *Session) IsRoute() bool { return c.isRoute }

// Forget takes a disowned session out of the broker. [Handler.Closed] gets [transport.ReasonMoved].
func (c *Session) Forget() {
	c.stage.Store(Gone)
	if p := c.parked.Swap(nil); p != nil {
		p.cache.reset()
	}
	c.unsubscribeAll()
	c.reportClosed(&transport.Ending{Reason: transport.ReasonMoved}, 0)
}

// Sessions returns all clients and routes, in no particular order.
func (b *Broker) Sessions() []*Session { return b.sessions.all() }

// Interest returns the table of what the broker announces to its peers.
func (b *Broker) Interest() *interest.Table { return &b.interest }

// ReplyChanges returns how the open requests between accounts have changed since the last call. The first call returns
// all of them. [Broker.StopTracking] must follow.
func (b *Broker) ReplyChanges() (all []snapshot.Replies) {
	for name, a := range b.accounts.all() {
		if open, ended := a.replies.Changes(); len(open)+len(ended) > 0 {
			all = append(all, snapshot.Replies{Account: name, Prefix: a.replies.Prefix(), Open: open, Ended: ended})
		}
	}
	return all
}

// StopTracking stops recording the changes of replies and interest.
func (b *Broker) StopTracking() {
	b.interest.StopTracking()
	for _, a := range b.accounts.all() {
		a.replies.StopTracking()
	}
}

// RestoreReplies applies the [Broker.ReplyChanges] of another broker.
func (b *Broker) RestoreReplies(all []snapshot.Replies) error {
	for _, v := range all {
		if err := v.Validate(); err != nil {
			return err
		}
		for _, r := range v.Open {
			b.accounts.getOrCreate(r.Account)
		}
		b.accounts.getOrCreate(v.Account).replies.Restore(v.Prefix, v.Open, v.Ended)
	}
	return nil
}

// Snapshot describes a frozen broker. The histograms come from stats, because they take long to add up.
func (b *Broker) Snapshot(stats *Stats) *snapshot.Broker {
	s := &snapshot.Broker{Slow: b.slowConsumers.load(), Stale: b.staleConnections.load(), Panicked: b.panics.load()}
	closed := b.sessions.describe(s)
	s.ClosedRoutes.FanOut, s.ClosedRoutes.Batch, s.ClosedRoutes.Resolved = stats.FanOut, stats.Batch, stats.Resolved
	for name, a := range b.accounts.all() {
		s.Accounts = append(s.Accounts, snapshot.Account{
			Name: name, Closed: closed[a], Routed: a.routed.Load(), SlowConsumers: a.slowConsumers.Load(),
			ReplyPrefix: a.replies.Prefix(),
		})
	}
	return s
}

// Restore continues from the snapshot of another broker. Call it once, after the sessions are restored and before
// they run.
func (b *Broker) Restore(s *snapshot.Broker) error {
	if err := s.Validate(); err != nil {
		return err
	}
	closed := make(map[*account]*counters.Totals)
	for _, v := range s.Accounts {
		a := b.accounts.getOrCreate(v.Name)
		closed[a] = &counters.Totals{Traffic: v.Closed}
		a.routed.Take(&v.Routed)
		a.slowConsumers.Store(v.SlowConsumers)
		a.replies.Restore(v.ReplyPrefix, nil, nil)
		a.index.Invalidate(">") // publishers cache whether a subject has the reply prefix
	}
	b.sessions.restore(s, closed)
	b.slowConsumers.store(s.Slow)
	b.staleConnections.store(s.Stale)
	b.panics.store(s.Panicked)
	return nil
}

func (m *eventCounter) load() [2]uint64 { return [2]uint64{m.clients.Load(), m.routes.Load()} }

func (m *eventCounter) store(counts [2]uint64) {
	m.clients.Store(counts[0])
	m.routes.Store(counts[1])
}

package pubsub

import (
	"sync/atomic"

	"shoal/node/pubsub/counters"
)

// Stats is a snapshot of a broker's statistics.
type Stats struct {
	// InMsgs and InBytes count the messages that clients published, and their payload bytes.
	InMsgs, InBytes uint64
	// OutMsgs and OutBytes count the messages delivered to clients.
	OutMsgs, OutBytes uint64
	// RouteInMsgs to RouteOutBytes count the messages from and to peers.
	RouteInMsgs, RouteInBytes, RouteOutMsgs, RouteOutBytes uint64
	// Subscriptions is the number of subscriptions of clients.
	Subscriptions int
	// SlowConsumers and SlowRoutes count the clients and routes that were cut because they read too slowly.
	SlowConsumers, SlowRoutes uint64
	// StaleConnections and StaleRoutes count the clients and routes that were closed for unanswered pings.
	StaleConnections, StaleRoutes uint64
	// PanickedClients and PanickedRoutes count the clients and routes that were closed after a panic.
	PanickedClients, PanickedRoutes uint64
	// StalledClients counts how often publishers were paused for a congested receiver.
	StalledClients uint64
	// PendingBytes is the memory of all backlogs, and CacheBytes the memory of all readers' caches.
	PendingBytes, CacheBytes int64
	// ArrivingBytes is the memory for large messages from clients that are still incomplete.
	ArrivingBytes int64
	// FanOut is the distribution of receivers per message, and Batch of messages per batch.
	FanOut, Batch Histogram
	// Resolved counts cache misses: messages whose receivers were looked up in the index.
	Resolved uint64
}

// eventCounter counts an event separately for clients and routes.
type eventCounter struct{ clients, routes atomic.Uint64 }

func (m *eventCounter) count(c *Session) {
	if c.isRoute {
		m.routes.Add(1)
	} else {
		m.clients.Add(1)
	}
}

// Stats returns the current statistics. It visits every session.
func (b *Broker) Stats() Stats {
	clients, peers := b.sessions.totals()
	s := Stats{
		InMsgs:           clients.InMsgs,
		InBytes:          clients.InBytes,
		OutMsgs:          clients.OutMsgs,
		OutBytes:         clients.OutBytes,
		RouteInMsgs:      peers.InMsgs,
		RouteInBytes:     peers.InBytes,
		RouteOutMsgs:     peers.OutMsgs,
		RouteOutBytes:    peers.OutBytes,
		Subscriptions:    b.accounts.len(),
		SlowConsumers:    b.slowConsumers.clients.Load(),
		SlowRoutes:       b.slowConsumers.routes.Load(),
		StaleConnections: b.staleConnections.clients.Load(),
		StaleRoutes:      b.staleConnections.routes.Load(),
		PanickedClients:  b.panics.clients.Load(),
		PanickedRoutes:   b.panics.routes.Load(),
		StalledClients:   clients.Stalls,
		CacheBytes:       b.cacheBytes.Load(),
	}
	for _, r := range b.sessions.allRoutes() {
		s.Subscriptions -= r.subs.len()
	}
	for _, l := range b.sessions.allLocals() {
		s.Subscriptions -= l.session.subs.len()
	}
	s.PendingBytes, s.ArrivingBytes = b.Engine.Memory()
	clients.Merge(&peers)
	s.FanOut, s.Batch, s.Resolved = clients.FanOut, clients.Batch, clients.Resolved
	return s
}

// count adds the batch's messages to the statistics. It runs before replies are sent, so a client that has
// its PONG finds them counted.
func (c *Session) count(p *publisher) {
	if p.msgs == 0 {
		return
	}
	c.inMsgs.Add(p.msgs)
	c.inBytes.Add(p.bytes)
	t := c.stats.Load()
	if t == nil {
		t = new(counters.Reader)
		c.stats.Store(t)
	}
	t.AddBatch(int(p.msgs), p.cache.resolved, &p.fanOut)
	p.cache.resolved = 0
	p.msgs, p.bytes = 0, 0
}

func (c *Session) traffic() counters.Traffic {
	s := c.Conn.State()
	return counters.Traffic{InMsgs: c.inMsgs.Load(), InBytes: c.inBytes.Load(), OutMsgs: s.OutMsgs, OutBytes: s.OutBytes, Stalls: s.Stalls}
}

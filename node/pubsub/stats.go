package pubsub

import "sync/atomic"

// Stats are the figures of a node at one moment.
type Stats struct {
	// InMsgs and InBytes are the messages that clients published, and their bytes of payload.
	InMsgs, InBytes uint64
	// OutMsgs and OutBytes are the messages that were delivered to clients.
	OutMsgs, OutBytes uint64
	// RouteInMsgs to RouteOutBytes are the messages that came from peers and went to them.
	RouteInMsgs, RouteInBytes, RouteOutMsgs, RouteOutBytes uint64
	// Subscriptions is the number of subscriptions of clients.
	Subscriptions int
	// SlowConsumers counts clients that were cut because they read too slowly, SlowRoutes routes.
	SlowConsumers, SlowRoutes uint64
	// StaleConnections counts clients that were closed because they did not answer PING, StaleRoutes
	// routes.
	StaleConnections, StaleRoutes uint64
	// PanickedClients counts clients that were closed because of a fault in the node, PanickedRoutes routes.
	PanickedClients, PanickedRoutes uint64
	// StalledClients is the number of times that publishers were held up for a crowded consumer.
	StalledClients uint64
	// PendingBytes is the memory that holds bytes for connections that cannot take them yet, and
	// CacheBytes that of what readers remember about who receives what.
	PendingBytes, CacheBytes int64
	// ArrivingBytes is the memory that large messages of clients take until they have arrived as a whole.
	ArrivingBytes int64
	// FanOut has the number of receivers of every message, and Batch how many messages of one
	// connection were taken at once.
	FanOut, Batch Histogram
	// Resolved counts messages whose receivers had to be looked up.
	Resolved uint64
}

// mishaps counts what happens to connections, by their kind.
type mishaps struct{ clients, routes atomic.Uint64 }

func (m *mishaps) count(c *Session) {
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
		InMsgs:           clients.inMsgs,
		InBytes:          clients.inBytes,
		OutMsgs:          clients.outMsgs,
		OutBytes:         clients.outBytes,
		RouteInMsgs:      peers.inMsgs,
		RouteInBytes:     peers.inBytes,
		RouteOutMsgs:     peers.outMsgs,
		RouteOutBytes:    peers.outBytes,
		Subscriptions:    b.accounts.len(),
		SlowConsumers:    b.slowConsumers.clients.Load(),
		SlowRoutes:       b.slowConsumers.routes.Load(),
		StaleConnections: b.staleConnections.clients.Load(),
		StaleRoutes:      b.staleConnections.routes.Load(),
		PanickedClients:  b.panics.clients.Load(),
		PanickedRoutes:   b.panics.routes.Load(),
		StalledClients:   clients.stalls,
		CacheBytes:       b.cacheBytes.Load(),
	}
	for _, r := range b.sessions.allRoutes() {
		s.Subscriptions -= r.subs.len()
	}
	for _, l := range b.sessions.allLocals() {
		s.Subscriptions -= l.session.subs.len()
	}
	s.PendingBytes, s.ArrivingBytes = b.Engine.Memory()
	clients.merge(&peers)
	s.FanOut, s.Batch, s.Resolved = clients.fanOut, clients.batch, clients.resolved
	return s
}

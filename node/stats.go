package node

import (
	"time"

	"shoal/node/pubsub"
)

// Stats are the statistics of a node at one moment.
type Stats struct {
	pubsub.Stats

	// Start is when the node was created.
	Start time.Time
	// Connections counts the connected clients, and TotalConnections all clients since Start.
	Connections, TotalConnections uint64
	// Remotes counts the peers with a route, and Routes the connections to them.
	Remotes, Routes int
}

// Stats returns the current statistics. It visits every connection.
func (n *Node) Stats() Stats {
	counts := n.clients.Stats()
	return Stats{
		Start:            n.start,
		Connections:      uint64(counts.Connections),
		TotalConnections: counts.TotalConnections,
		Remotes:          len(n.mesh.Peers()),
		Routes:           len(n.Routes()),
		Stats:            n.broker.Stats(),
	}
}

// Accounts describes the configured accounts, sorted by name.
func (n *Node) Accounts() []AccountInfo { return n.broker.Accounts() }

// Subscriptions returns one page of the subscriptions of clients, and the total on all pages.
func (n *Node) Subscriptions(q SubscriptionQuery) (page []Subscription, total int) {
	return n.broker.Subscriptions(q)
}

// Subscribers counts the subscriptions of clients to a subject: see [pubsub.Broker.Subscribers].
func (n *Node) Subscribers(account, subject, queue string) (count int, ok bool) {
	return n.broker.Subscribers(account, subject, queue)
}

// Index describes the subscription index of an account, or of all accounts if the name is empty.
func (n *Node) Index(account string) IndexStats { return n.broker.Index(account) }

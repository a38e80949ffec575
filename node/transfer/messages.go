package transfer

import (
	"time"

	"shoal/node/clients"
	"shoal/node/mesh"
	"shoal/node/pubsub/interest"
	"shoal/node/pubsub/snapshot"
	"shoal/node/sysclient"
	"shoal/node/transport"
)

// The kinds of messages, in their order. Those marked with < go from the new process to the old one.
const (
	kindKey      = "key"      // < a random secret for the digests of passwords
	kindPorts    = "ports"    // the names of the attached sockets
	kindDraft    = "draft"    // batches with all connections
	kindDrafted  = "drafted"  // <
	kindMemory   = "memory"   // any number of parts of the memory streams
	kindStreams  = "streams"  // the state of the streams
	kindChanges  = "changes"  // batches with the changes since the draft
	kindUpdated  = "updated"  // <
	kindFinal    = "final"    // in the pause: batches with the last changes
	kindNode     = "node"     // in the pause: a nodeState
	kindPrepared = "prepared" // < nothing can fail any more
	kindGo       = "go"       // the old process has stopped for good
	kindServing  = "serving"  // < the pause is over
	kindRest     = "rest"     // batches with what need not be in the pause, on a socket of their own
)

// The names of the sockets in kindPorts.
const (
	portClients   = "clients"
	portWebSocket = "websocket"
	portCluster   = "cluster"
	portGossip    = "gossip"
	portRest      = "rest"
)

const (
	// maxBatchConnections and maxBatchBytes limit a batch, so that both processes work at the same time.
	maxBatchConnections, maxBatchBytes = 128, 256 << 10
	// After maxUnreadInPause unread bytes, only those of at most smallUnread go over in the pause.
	maxUnreadInPause, smallUnread = 1 << 20, 512
	// stepTimeout limits a step during which everything is served.
	stepTimeout = 30 * time.Second
)

// batch is one message of a round. A socket is attached for each connection with an Origin.
type batch struct {
	// Gone has the IDs of connections that have ended.
	Gone        []uint64                `state:"1"`
	Connections []connection            `state:"2"`
	Interest    []interest.Announcement `state:"3"`
	Replies     []snapshot.Replies      `state:"8"`
	// Last ends the round.
	Last bool `state:"4"`
	// Only kindRest has the remaining fields.
	Backlogs []transport.Backlog  `state:"5"`
	Closed   []clients.Connection `state:"6"`
	System   []sysclient.Held     `state:"7"`
}

// changes counts the subscriptions and replies in the batch.
func (b *batch) changes() int {
	n := len(b.Interest)
	for i := range b.Connections {
		c := &b.Connections[i].Changes
		n += len(c.Ended) + len(c.Responses) + len(c.EndedResponses)
		for _, s := range c.Subscriptions {
			if s.Subject != "" { // new numbers alone take no time
				n++
			}
		}
	}
	for _, r := range b.Replies {
		n += len(r.Open) + len(r.Ended)
	}
	return n
}

// connection describes a client or a route.
type connection struct {
	Changes snapshot.Changes `state:"1"`
	// Origin is set if the connection is described for the first time, or anew.
	Origin *origin `state:"2"`
	// HasBacklog says that nothing may be written before the backlog has arrived.
	HasBacklog bool `state:"3"`
	// UnreadFollows says that the backlog has the unread bytes, so nothing may be read before it either.
	UnreadFollows bool `state:"4"`
}

// origin is the part of a connection that seldom changes. It has either Client or Route.
type origin struct {
	Client       *clients.State         `state:"1"`
	Route        *mesh.RouteState       `state:"2"`
	Certificates transport.Certificates `state:"3"`
	// Relay is set if the socket leads to an older process.
	Relay *term `state:"4"`
}

// nodeState is the state that belongs to no connection.
type nodeState struct {
	Broker   snapshot.Broker     `state:"1"`
	Clients  clients.ServerState `state:"2"`
	Mesh     mesh.State          `state:"3"`
	Streams  []byte              `state:"4"`
	Draining bool                `state:"5"`
}

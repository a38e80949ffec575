package snapshot

import (
	"time"

	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/replies"
	"shoal/node/transport"
)

// Session describes a client or a route. Any activity of the session changes it.
type Session struct {
	transport.State `state:"1"`
	Peer            Peer `state:"2"`
	// Headers is set if the other side understands headers.
	Headers bool `state:"3"`
	// LastActive is when the last operation came, in Unix nanoseconds.
	LastActive int64 `state:"4"`
	// InMsgs counts the messages received, and InBytes their payloads.
	InMsgs  uint64 `state:"5"`
	InBytes uint64 `state:"6"`
	// PingsOut counts unanswered pings. AwaitsPong is set if the ping sent at LastPing is unanswered.
	PingsOut   int       `state:"7"`
	LastPing   time.Time `state:"8"`
	AwaitsPong bool      `state:"9"`
	// RTT is the last known round trip time, or 0.
	RTT time.Duration `state:"10"`
	// Penalties are the reasons for which queue groups prefer members elsewhere.
	Penalties        Penalty `state:"11"`
	NumSubscriptions int
}

// Penalty is a set of reasons for queue groups to prefer members elsewhere.
type Penalty uint32

// Peer is how the other side of a session has introduced itself.
type Peer struct {
	// Label is its name in the log, and Name its name in message traces.
	Label string `state:"1"`
	Name  string `state:"2"`
	// Proto is the protocol version of a server.
	Proto int `state:"3"`
}

// Changes bring the copy of a session up to date. The first Changes of a session describe all of it.
type Changes struct {
	Session `state:"1"`
	// Ended has the SIDs of subscriptions that have ended. Subscriptions may use them again.
	Ended []string `state:"2"`
	// Subscriptions are those that are new or have changed.
	Subscriptions []Subscription `state:"3"`
	// Responses are the permissions of allow_responses that are new or have changed, the oldest first. EndedResponses
	// has the subjects of those that have ended.
	Responses      []Response `state:"4"`
	EndedResponses []string   `state:"6"`
	// Unread was read from the socket and not executed.
	Unread []byte `state:"5"`
}

// Subscription is a client's subscription or a peer's interest.
type Subscription struct {
	SID string `state:"1"`
	// Subject is empty if only the numbers have changed. Account is empty for a client.
	Account string `state:"2"`
	Subject string `state:"3"`
	Queue   string `state:"4"`
	// Msgs counts the delivered messages. The subscription ends after Max messages; 0 is no limit.
	Msgs int64 `state:"5"`
	Max  int64 `state:"6"`
	// Weight is the number of queue members on a peer. Leaf is set if the peer has the interest from a leaf node.
	Weight int32 `state:"7"`
	Leaf   bool  `state:"8"`
}

// Response is a reply subject to which allow_responses lets a client publish.
type Response struct {
	Subject string `state:"1"`
	// Left is the number of responses that are still allowed. It is not positive if there is no limit.
	Left    int       `state:"2"`
	Expires time.Time `state:"3"`
}

// Broker describes what belongs to no open session.
type Broker struct {
	// LastID is the number of the newest connection.
	LastID   uint64    `state:"1"`
	Accounts []Account `state:"2"`
	// ClosedRoutes has the traffic of the routes that have ended, and the histograms of all sessions.
	ClosedRoutes counters.Totals `state:"3"`
	// These count the ends of clients and of routes.
	Slow     [2]uint64 `state:"4"`
	Stale    [2]uint64 `state:"5"`
	Panicked [2]uint64 `state:"6"`
}

// Account describes an account without its configuration.
type Account struct {
	Name string `state:"1"`
	// Closed is the traffic of the clients that have left. Routed is the traffic from and to peers.
	Closed        counters.Traffic `state:"2"`
	Routed        counters.Traffic `state:"3"`
	SlowConsumers uint64           `state:"4"`
	// ReplyPrefix begins the reply subjects of requests from other accounts.
	ReplyPrefix string `state:"5"`
}

// Replies has the changes of the open requests that an account has received from other accounts.
type Replies struct {
	Account string `state:"1"`
	// Prefix is the account's ReplyPrefix.
	Prefix string `state:"2"`
	// Open are new or renewed. Ended has the reply subjects of those that have ended.
	Open  []replies.Reply `state:"3"`
	Ended []string        `state:"4"`
}

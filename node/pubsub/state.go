package pubsub

import (
	"fmt"
	"strconv"
	"time"

	"shoal/node/transport"
)

// SessionState describes a session as plain data.
type SessionState struct {
	transport.State

	// Peer is how the other side has introduced itself.
	Peer Peer
	// Headers is set if the other side understands headers.
	Headers bool
	// LastActive is when the last operation came, in Unix nanoseconds.
	LastActive int64
	// InMsgs counts the messages received, and InBytes their payloads.
	InMsgs, InBytes uint64
	// PingsOut counts unanswered pings. AwaitsPong is set if the ping sent at LastPing is unanswered.
	PingsOut   int
	LastPing   time.Time
	AwaitsPong bool
	// RTT is the last known round trip time, or 0.
	RTT time.Duration
	// Penalties are the reasons for which queue groups prefer members elsewhere.
	Penalties Penalty
	// NumSubscriptions is the number of subscriptions.
	NumSubscriptions int
}

// State describes the session. Any goroutine may call it.
func (c *Session) State() SessionState {
	s := SessionState{
		State:            c.Conn.State(),
		Peer:             c.peer(),
		Headers:          c.headers.Load(),
		LastActive:       c.lastActive.Load(),
		InMsgs:           c.inMsgs.Load(),
		InBytes:          c.inBytes.Load(),
		Penalties:        Penalty(c.penalties.reasons.Load()),
		NumSubscriptions: c.subs.len(),
	}
	s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT = c.liveness.State()
	return s
}

// ClientState describes a detached [Client] as plain data. It does not contain the user.
type ClientState struct {
	SessionState
	// Account is the name of the client's account.
	Account string
	// Connected is set once a CONNECT was accepted. The other flags are options of that CONNECT.
	Connected, Verbose, Pedantic, NoResponders, NoEcho bool
	Subscriptions                                      []SubscriptionState
	// Responses are the open permissions of allow_responses, the oldest first.
	Responses []ResponseState
}

// RouteState describes a detached [Route] as plain data.
type RouteState struct {
	SessionState
	Scope Scope
	// Subscriptions are the peer's interest.
	Subscriptions []SubscriptionState
	// Announced is the interest that the peer has been sent.
	Announced []InterestState
}

// InterestState describes the interest in a subject.
type InterestState struct {
	Account, Subject, Queue RawString
	// Weight is the number of members of the queue group. A client's subscription has no weight.
	Weight int
}

// SubscriptionState describes a subscription as plain data.
type SubscriptionState struct {
	InterestState
	SID RawString
	// Msgs counts the delivered messages. The subscription ends after Max messages; 0 is no limit.
	Msgs, Max int64
	// Leaf is set if a peer has the interest from a leaf node.
	Leaf bool
}

// ResponseState is a reply subject to which allow_responses lets a client publish.
type ResponseState struct {
	Subject RawString
	// Left is the number of responses that are still allowed. It is not positive if there is no limit.
	Left    int
	Expires time.Time
}

// RawString is a word of the protocol, which need not be UTF-8. Its text form uses Go's escapes, because JSON would
// replace invalid bytes.
type RawString string

// MarshalText implements [encoding.TextMarshaler].
func (s RawString) MarshalText() ([]byte, error) {
	quoted := strconv.AppendQuote(nil, string(s))
	return quoted[1 : len(quoted)-1], nil
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *RawString) UnmarshalText(text []byte) error {
	raw, err := strconv.Unquote(`"` + string(text) + `"`)
	if err != nil {
		return fmt.Errorf("unescape %.128q: %w", text, err)
	}
	*s = RawString(raw)
	return nil
}

func (s *subscription) state() SubscriptionState {
	return SubscriptionState{
		InterestState{RawString(s.account.Load().name), RawString(s.subject), RawString(s.queue), max(0, int(s.weight.Load()))},
		RawString(s.sid), s.delivered.Load(), s.limit.Load(), s.leaf,
	}
}

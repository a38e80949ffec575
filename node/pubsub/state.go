package pubsub

import (
	"time"

	"shoal/node/transport"
)

// SessionState describes a session as plain data.
type SessionState struct {
	transport.State

	// Peer is how the other side has introduced itself.
	Peer Peer
	// LastActive is when the last operation came, in Unix nanoseconds.
	LastActive int64
	// InMsgs counts the messages received, and InBytes their payloads.
	InMsgs, InBytes uint64
	// PingsOut counts unanswered pings. AwaitsPong says that the one sent at LastPing is unanswered.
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
		LastActive:       c.lastIn.Load(),
		InMsgs:           c.inMsgs.Load(),
		InBytes:          c.inBytes.Load(),
		Penalties:        Penalty(c.avoid.reasons.Load()),
		NumSubscriptions: c.subs.len(),
	}
	c.liveness.describe(&s)
	return s
}

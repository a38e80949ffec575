package pubsub

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/pings"
	"shoal/node/transport"
	"shoal/wire"
)

// Handler is the layer above a session: it runs the handshake and handles all operations that are not about
// messages or subscriptions. The session's reader calls its methods.
type Handler interface {
	// Inspect sees the unread bytes after every read, before they are parsed. An error ends the session.
	Inspect(b []byte) error
	// Handle executes an operation such as CONNECT, INFO, PING or -ERR. An error ends the session; a
	// [*transport.Ending] says how.
	Handle(op *wire.Op) error
	// Closed is called last, with the number of subscriptions that the session had.
	Closed(e *transport.Ending, subscriptions int)
}

// Session is a connection that takes part in delivery. It is the common part of [Client] and [Route].
type Session struct {
	transport.Conn

	// Via precedes the address in the log. It is set before Open.
	Via string

	broker  *Broker
	handler Handler
	client  *Client // the enclosing client, or nil
	route   *Route  // the enclosing route, or nil
	isRoute bool
	isLocal bool

	senders gracePeriod
	batches gracePeriod // the session's own reader, while it executes a batch
	subs    subscriptions

	account   atomic.Pointer[account]        // a reload may change it, see move; the global one for a route
	rules     atomic.Pointer[auth.Rules]     // the client's permissions; nil allows everything
	responses atomic.Pointer[auth.Responses] // replies that allow_responses permits, or nil
	headers   atomic.Bool                    // the other side understands headers
	penalties penalties
	remote    atomic.Pointer[Peer] // nil before the other side has introduced itself

	reader
	stage, revision atomic.Uint32 // see Stage and Revise
	liveness        pings.Liveness
	lastActive      atomic.Int64 // when the last operation came, in Unix nanoseconds
	inMsgs, inBytes atomic.Uint64
	stats           atomic.Pointer[counters.Reader] // nil before the first message
}

func (c *Session) open(b *Broker, nc net.Conn, id uint64, h Handler, limits *atomic.Pointer[transport.Limits]) {
	c.broker, c.handler = b, h
	c.account.Store(b.accounts.global)
	c.Conn.Open(b.Engine, nc, id, owner{c}, limits)
}

func (c *Session) peer() Peer {
	if p := c.remote.Load(); p != nil {
		return *p
	}
	return Peer{}
}

// endSubscription removes a subscription from the session and from all accounts. It may be called more than
// once.
func (c *Session) endSubscription(s *subscription) {
	c.broker.BlockReload()
	defer c.broker.UnblockReload()
	if c.subs.remove(s) {
		s.unindex()
	}
}

func (c *Session) unsubscribeAll() {
	c.broker.BlockReload()
	c.unsubscribeAllLocked()
	c.broker.UnblockReload()
	if !c.isRoute {
		c.broker.interest.Announce()
	}
}

// unsubscribeAllLocked ends all subscriptions. The caller holds the reload lock, and announces the change.
func (c *Session) unsubscribeAllLocked() {
	for _, s := range c.subs.removeAll() {
		s.unindex()
	}
}

// LogValue implements [slog.LogValuer]. It identifies the connection in the log.
func (c *Session) LogValue() slog.Value {
	number := "cid"
	if c.isRoute {
		number = "rid"
	}
	attrs := []slog.Attr{slog.String("addr", c.Via+c.RemoteAddr()), slog.Uint64(number, c.ID)}
	if label := c.peer().Label; label != "" {
		attrs = append(attrs, slog.String("client", label))
	}
	return slog.GroupValue(attrs...)
}

// Log logs a message about the connection. Warnings and errors are rate-limited, because clients can cause
// them at will.
func (c *Session) Log(level slog.Level, msg string, attrs ...slog.Attr) {
	l := c.broker.log
	ctx := context.Background()
	if !l.Enabled(ctx, level) {
		return
	}
	if level >= slog.LevelWarn {
		ok, suppressed := c.broker.warnings.Allow(time.Now(), maxWarnings)
		if suppressed > 0 {
			l.LogAttrs(ctx, slog.LevelWarn, "Too many warnings and errors about clients, some were not logged",
				slog.Int("number", suppressed))
		}
		if !ok {
			return
		}
	}
	l.LogAttrs(ctx, level, msg, append(attrs, slog.Any("conn", c))...)
}

// maxWarnings limits the warnings and errors about connections that are logged per second.
const maxWarnings = 50

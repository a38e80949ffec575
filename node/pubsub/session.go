package pubsub

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"shoal/node/auth"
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

	visitors visitors
	batches  visitors // has the reader as its visitor during each batch
	subs     subscriptions

	home    atomic.Pointer[account]        // a reload may change it, see move; the global one for a route
	rules   atomic.Pointer[auth.Rules]     // the client's permissions; nil allows everything
	owes    atomic.Pointer[auth.Responses] // replies that allow_responses permits, or nil
	headers atomic.Bool                    // the other side understands headers
	avoid   reluctance
	remote  atomic.Pointer[Peer] // nil before the other side has introduced itself

	reader
	detaching       atomic.Pointer[detachRequest]
	liveness        liveness
	lastIn          atomic.Int64 // when the last operation came, in Unix nanoseconds
	inMsgs, inBytes atomic.Uint64
	tally           atomic.Pointer[tally] // nil before the first message
}

// Peer is how the other side of a session has introduced itself.
type Peer struct {
	// Label is its name in the log, and Name its name in message traces.
	Label, Name string
	// Proto is the protocol version of a server.
	Proto int
}

func (c *Session) open(b *Broker, nc net.Conn, id uint64, h Handler, limits *atomic.Pointer[transport.Limits]) {
	c.broker, c.handler = b, h
	c.home.Store(b.accounts.global)
	c.Conn.Open(b.Engine, nc, id, owner{c}, limits)
}

func (c *Session) peer() Peer {
	if p := c.remote.Load(); p != nil {
		return *p
	}
	return Peer{}
}

// endSubscription takes a subscription out of everything. It may be called more than once.
func (c *Session) endSubscription(s *subscription) {
	changing := &c.broker.accounts.changing
	changing.RLock()
	defer changing.RUnlock()
	if c.subs.remove(s) {
		s.takeOut()
	}
}

func (c *Session) unsubscribeAll() {
	changing := &c.broker.accounts.changing
	changing.RLock()
	c.takeOutAll()
	changing.RUnlock()
	if !c.isRoute {
		c.broker.interest.announce(c.broker.Engine)
	}
}

// takeOutAll is unsubscribeAll for a caller that holds changing of the accounts, and tells the peers.
func (c *Session) takeOutAll() {
	for _, s := range c.subs.removeAll() {
		s.takeOut()
	}
}

// LogValue implements [slog.LogValuer]: the attributes by which the log tells connections apart.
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

// Log logs something about the connection. What a client can cause as often as it likes is limited.
func (c *Session) Log(level slog.Level, msg string, attrs ...slog.Attr) {
	l := c.broker.log
	ctx := context.Background()
	if !l.Enabled(ctx, level) {
		return
	}
	if level >= slog.LevelWarn {
		ok, suppressed := c.broker.warnings.Allow(time.Now(), maxWarnings)
		if suppressed > 0 {
			l.LogAttrs(ctx, slog.LevelWarn, "Warnings and errors of clients were not logged, there were too many",
				slog.Int("number", suppressed))
		}
		if !ok {
			return
		}
	}
	l.LogAttrs(ctx, level, msg, append(attrs, slog.Any("conn", c))...)
}

// maxWarnings is the number of warnings and errors about connections that are logged in a second.
const maxWarnings = 50

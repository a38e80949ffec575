package node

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

// handler is what a connection is for.
type handler interface {
	// configure prepares the parser for what the other side may send.
	configure(p *wire.Parser)
	// admit is called with the first bytes of every read, before they are parsed.
	admit(b []byte) error
	// handle carries out an operation. An error ends the connection, see endingOf.
	handle(w *work, op *wire.Op) error
	// introduced reports, once, that the handshake is over.
	introduced() bool
	// left is called when the connection has ended, with how and with the number of its subscriptions.
	left(e *transport.Ending, subscriptions int)
	// kind names what the connection is, for the log.
	kind() string
}

// conn is one connection: reading, queueing, flushing and closing are the same for all of them.
type conn struct {
	transport.Conn

	node     *Node
	handler  handler
	subs     subscriptions
	visitors visitors
	isRoute  bool // the other side is a server of the cluster
	isSystem bool // the other side is in this process, see [SystemClient]
	// carriage is what a route is for. It is set before there is any interest.
	carriage

	// home is the account of the client, that of a route is the global one. A reload may change it, see move.
	home atomic.Pointer[account]
	// rules are what the client may do, nil if that is everything.
	rules atomic.Pointer[auth.Rules]
	// owes are the replies that the client may send because it was asked, nil if that makes no difference.
	owes atomic.Pointer[auth.Responses]

	// headers says that the other side understands messages with headers.
	headers atomic.Bool
	// noEcho keeps the connection's own messages from it. It belongs to the reader.
	noEcho bool
	// hearing says that what comes is still carried out although the connection ends. It belongs to
	// the reader.
	hearing bool
	// early says that something was read before the reader began. It belongs to the reader.
	early bool
	// avoid says why queue groups should prefer other members, if they should.
	avoid reluctance
	// queued says that a message was sent to a member of a queue group there, see vigil.
	queued atomic.Bool

	// idle is what the reader leaves behind while it waits: its cache, if there is something in it.
	// Whoever takes it owns it.
	idle    atomic.Pointer[work]
	current *work // the reader's, while it is not waiting

	restedAt int64 // value of lastIn at the last rest; belongs to the ping alarm

	label atomic.Pointer[string] // what the client calls itself, for the log

	// batches has the reader as its visitor while it carries out a batch.
	batches         visitors
	inMsgs, inBytes atomic.Uint64
	lastIn          atomic.Int64          // when the last operation came, in Unix nanoseconds
	tally           atomic.Pointer[tally] // nil before the first message
}

func (c *conn) init(n *Node, nc net.Conn, id uint64, h handler, limits *atomic.Pointer[transport.Limits]) {
	c.node, c.handler = n, h
	c.home.Store(n.accounts.global)
	c.Conn.Open(n.engine, nc, id, owner{c}, limits)
}

// endSubscription takes a subscription out of everything. It may be called more than once.
func (c *conn) endSubscription(s *subscription) {
	changing := &c.node.accounts.changing
	changing.RLock()
	defer changing.RUnlock()
	if c.subs.remove(s) {
		s.takeOut()
	}
}

func (c *conn) unsubscribeAll() {
	changing := &c.node.accounts.changing
	changing.RLock()
	c.takeOutAll()
	changing.RUnlock()
	if !c.isRoute {
		c.node.interest.announce(c.node.engine)
	}
}

// takeOutAll is unsubscribeAll for a caller that holds changing of the accounts, and tells the peers.
func (c *conn) takeOutAll() {
	for _, s := range c.subs.removeAll() {
		s.takeOut()
	}
}

// LogValue implements [slog.LogValuer]: the attributes by which the log tells connections apart.
func (c *conn) LogValue() slog.Value {
	number := "cid"
	if c.isRoute {
		number = "rid"
	}
	addr := c.RemoteAddr()
	if client, ok := c.handler.(*client); ok && client.web != nil {
		addr = client.web.forwarded + addr
	}
	attrs := []slog.Attr{slog.String("addr", addr), slog.Uint64(number, c.ID)}
	if label := c.label.Load(); label != nil {
		attrs = append(attrs, slog.String("client", *label))
	}
	return slog.GroupValue(attrs...)
}

// log logs something about the connection. What a client can cause as often as it likes is limited.
func (c *conn) log(level slog.Level, msg string, attrs ...slog.Attr) {
	l := c.node.log
	ctx := context.Background()
	if !l.Enabled(ctx, level) {
		return
	}
	if level >= slog.LevelWarn {
		ok, suppressed := c.node.warnings.Allow(time.Now(), maxWarnings)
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

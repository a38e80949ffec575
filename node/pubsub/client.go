package pubsub

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/subjects"
	"shoal/wire"
)

// shrinkAfter is how long a client must be silent before its reader's memory is freed.
const shrinkAfter = time.Second

// Client is the session of a program that publishes and subscribes in one account.
type Client struct {
	Session

	identity atomic.Pointer[auth.Identity] // nil if no login is needed

	// These belong to the reader.
	connected, verbose, pedantic, wantsNoResponders bool
}

// Open sets up a zero Client on nc, in the global account. [Session.Serve] must follow.
func (c *Client) Open(b *Broker, nc net.Conn, h Handler) {
	c.client = c
	c.setOptions(&wire.DefaultConnect)
	c.open(b, nc, b.sessions.newID(), h, &b.limits.client)
	b.accounts.global.clients.Add(1)
	b.sessions.addClient(c)
}

// Account returns the name of the client's account.
func (c *Client) Account() string { return c.account.Load().name }

func (c *Client) configureParser(p *wire.Parser) {
	p.Role = wire.FromClient
	p.DedicatedAccount = nil
	p.Headers = c.headers.Load()
	p.MaxControlLine = c.broker.options().MaxControlLine
	p.MaxPayload = c.MaxPayload()
}

// handle executes one operation.
func (c *Client) handle(p *publisher, op *wire.Op) error {
	if op.Verb != wire.Pong {
		p.sawActivity = true
	}
	switch op.Verb {
	case wire.Pub, wire.HPub:
		if op.HeaderLen > 0 && c.account.Load().config.Load().Trace.MayApply(op) {
			c.publishTraced(p, op)
			break
		}
		c.publish(p, op)
	case wire.Sub:
		c.subscribe(p, op)
	case wire.Unsub:
		c.unsubscribe(p, op)
	case wire.Pong:
		c.liveness.Pong(time.Now())
	case wire.Connect:
		c.count(p) // the traffic so far belongs to the old account
		return c.handler.Handle(op)
	default:
		return c.handler.Handle(op)
	}
	return nil
}

// Connect applies an accepted CONNECT, after [Client.Login]. A repeated CONNECT drops all subscriptions. Only
// [Handler.Handle] may call it.
func (c *Client) Connect(o *wire.ConnectOptions) {
	p, b := c.active, c.broker
	if c.account.Load() != p.cache.account {
		b.interest.Announce()
	}
	p.cache.reset()
	p.cache.useAccount(c.account.Load())
	c.setOptions(o)
	c.headers.Store(o.Headers && !b.options().NoHeaders)
	c.configureParser(&p.parser)
	if label := labelOf(o); label != "" {
		c.remote.Store(&Peer{Label: label, Name: o.Name})
	}
	if c.connected {
		c.unsubscribeAll()
		p.batch.unsubscribed = true
	} else {
		c.connected, c.yield = true, true
		c.liveness.EstimateRTT(time.Since(c.Start))
		for _, s := range c.subs.all() {
			s.invalidate() // messages for it may be rendered differently now
		}
	}
	c.ok(p)
}

func (c *Client) setOptions(o *wire.ConnectOptions) {
	c.verbose, c.pedantic, c.wantsNoResponders, c.noEcho = o.Verbose, o.Pedantic, o.NoResponders, !o.Echo
}

// labelOf returns the name of a client in the log: version:language:name.
func labelOf(o *wire.ConnectOptions) string {
	parts := slices.DeleteFunc([]string{o.Version, o.Lang, o.Name}, func(s string) bool { return s == "" })
	if len(parts) == 0 {
		return ""
	}
	return "v" + strings.Join(parts, ":")
}

// CheckPing pings a client that was silent for the interval, and ends one that has left maxOut pings unanswered.
// It also frees the memory of an idle reader. An alarm calls it once per interval.
func (c *Client) CheckPing(now time.Time, interval time.Duration, maxOut int) {
	silent := time.Duration(now.UnixNano() - c.lastActive.Load())
	if silent > shrinkAfter {
		c.shrink()
	}
	c.checkPing(now, silent < interval, interval, maxOut)
}

var (
	okLine   = []byte(wire.OKLine)
	pingLine = []byte(wire.PingLine)
)

// MaxPayload returns the size of the largest message that the client may send.
func (c *Client) MaxPayload() int {
	size := c.broker.options().MaxPayload
	if limit := c.account.Load().config.Load().Limits.MaxPayload; limit > 0 {
		size = min(size, limit)
	}
	return size
}

func (c *Client) subscribe(p *publisher, op *wire.Op) {
	p.batch.countDeliveries()
	refused := c.trySubscribe(op)
	c.syncAccount(p) // the client's next message must reach its new subscription
	if refused != "" {
		c.refuse(p, refused)
		return
	}
	p.batch.interestChanged = true
	c.ok(p)
}

// trySubscribe adds a subscription, or returns the error text for the client. It ignores a SID that is
// already in use.
func (c *Client) trySubscribe(op *wire.Op) (refused string) {
	c.broker.BlockReload()
	defer c.broker.UnblockReload()
	opts := c.broker.options()
	subject, queue := string(op.Subject), string(op.Queue)
	switch {
	case queue == reservedQueue || !c.maySubscribe(subject, queue):
		return refusedSubscription(subject, queue)
	case opts.MaxSubscriptionTokens > 0 && subjects.NumTokens(subject) > opts.MaxSubscriptionTokens:
		return fmt.Sprintf("%s%q, too many tokens", wire.TextPermissionSubscribe, subject)
	case c.isFull():
		return wire.TextMaxSubscriptions
	case c.subs.has(op.SID):
		return ""
	case !subjects.Valid(subject):
		return wire.TextInvalidSubject
	}
	c.insertSubscription(&subscription{session: &c.Session, subject: subject, queue: queue, sid: string(op.SID)})
	return ""
}

// insertSubscription adds a permitted subscription. The caller blocks reloads.
func (c *Client) insertSubscription(s *subscription) {
	a := c.account.Load()
	s.account.Store(a)
	s.setFilter(c.rules.Load())
	c.subs.add(s)
	a.subscribe(s)
}

func (c *Client) unsubscribe(p *publisher, op *wire.Op) {
	p.batch.countDeliveries()
	if s := c.subs.get(op.SID); s != nil {
		limit := int64(op.Max)
		s.limit.Store(limit)
		if limit == 0 || limit <= s.delivered.Load() {
			c.endSubscription(s)
			p.batch.interestChanged = true
		} else {
			// Publishers have cached the subscription as unlimited.
			s.invalidate()
		}
		p.batch.unsubscribed = true
	}
	c.ok(p)
}

// ok acknowledges an operation if the client is verbose.
func (c *Client) ok(p *publisher) {
	if c.verbose {
		p.batch.reply(okLine)
	}
}

// refuse reports an error that does not end the connection.
func (c *Client) refuse(p *publisher, text string) {
	c.Log(slog.LevelError, text)
	p.batch.reply(wire.AppendErr(nil, text))
}

// isFull reports whether the client has reached its subscription limit.
func (c *Client) isFull() bool {
	n := c.subs.len()
	for _, limit := range [...]int{c.broker.options().MaxSubscriptions, c.account.Load().config.Load().Limits.MaxSubscriptions} {
		if limit > 0 && n >= limit {
			return true
		}
	}
	return false
}

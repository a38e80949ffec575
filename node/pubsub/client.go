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

// restAfter is how long a client must have been silent for its reader's memory to be given back.
const restAfter = time.Second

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
	c.verbose, c.pedantic = wire.DefaultConnect.Verbose, wire.DefaultConnect.Pedantic
	c.open(b, nc, b.sessions.newID(), h, &b.limits.client)
	b.accounts.global.clients.Add(1)
	b.sessions.addClient(c)
}

// Account returns the name of the client's account.
func (c *Client) Account() string { return c.home.Load().name }

func (c *Client) configureParser(p *wire.Parser) {
	p.Role = wire.FromClient
	p.DedicatedAccount = nil
	p.Headers = c.headers.Load()
	p.MaxControlLine = c.broker.options().MaxControlLine
	p.MaxPayload = c.MaxPayload()
}

// handle executes one operation.
func (c *Client) handle(w *publisher, op *wire.Op) error {
	if op.Verb != wire.Pong {
		w.active = true
	}
	switch op.Verb {
	case wire.Pub, wire.HPub:
		if op.HeaderLen > 0 && c.home.Load().wantsTrace(op) {
			c.publishTraced(w, op)
			break
		}
		c.publish(w, op)
	case wire.Sub:
		c.subscribe(w, op)
	case wire.Unsub:
		c.unsubscribe(w, op)
	case wire.Pong:
		c.liveness.pong(time.Now())
	case wire.Connect:
		c.count(w) // for the account that the client may leave
		return c.handler.Handle(op)
	default:
		return c.handler.Handle(op)
	}
	return nil
}

// Connect applies an accepted CONNECT, after [Client.Login]. A repeated CONNECT drops all subscriptions. Only
// [Handler.Handle] may call it.
func (c *Client) Connect(o *wire.ConnectOptions) {
	w, b := c.current, c.broker
	if c.home.Load() != w.cache.account {
		b.interest.announce(b.Engine)
	}
	w.cache.forget()
	w.cache.enter(c.home.Load())
	c.verbose, c.pedantic, c.wantsNoResponders, c.noEcho = o.Verbose, o.Pedantic, o.NoResponders, !o.Echo
	c.headers.Store(o.Headers && !b.options().NoHeaders)
	c.configureParser(&w.parser)
	if label := labelOf(o); label != "" {
		c.remote.Store(&Peer{Label: label, Name: o.Name})
	}
	if c.connected {
		c.unsubscribeAll()
		w.batch.gaveUp = true
	} else {
		c.connected, c.yield = true, true
		c.liveness.connected(time.Since(c.Start))
		for _, s := range c.subs.all() {
			s.invalidate() // messages for it may be rendered differently now
		}
	}
	c.ok(w)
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
	silent := time.Duration(now.UnixNano() - c.lastIn.Load())
	if silent > restAfter {
		c.rest()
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
	if limit := c.home.Load().terms.Load().limits.MaxPayload; limit > 0 {
		size = min(size, limit)
	}
	return size
}

func (c *Client) subscribe(w *publisher, op *wire.Op) {
	w.batch.settle()
	refused := c.trySubscribe(op)
	c.follow(w) // what the client publishes next is to reach its new subscription
	if refused != "" {
		c.refuse(w, refused)
		return
	}
	w.batch.changed = true
	c.ok(w)
}

// trySubscribe makes a subscription, or says why there is none. One that is there already keeps its first
// subject.
func (c *Client) trySubscribe(op *wire.Op) (refused string) {
	changing := &c.broker.accounts.changing
	changing.RLock()
	defer changing.RUnlock()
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
	s := &subscription{
		conn:    &c.Session,
		subject: subject,
		queue:   queue,
		sid:     string(op.SID),
	}
	home := c.home.Load()
	s.account.Store(home)
	s.filterBy(c.rules.Load())
	c.subs.add(s)
	home.insert(s)
	return ""
}

func (c *Client) unsubscribe(w *publisher, op *wire.Op) {
	w.batch.settle()
	if s := c.subs.get(op.SID); s != nil {
		limit := int64(op.Max)
		s.limit.Store(limit)
		if limit == 0 || limit <= s.delivered.Load() {
			c.endSubscription(s)
			w.batch.changed = true
		} else {
			// Publishers that know the subscription as unlimited must look again.
			s.invalidate()
		}
		w.batch.gaveUp = true
	}
	c.ok(w)
}

// ok acknowledges an operation if the client wants that.
func (c *Client) ok(w *publisher) {
	if c.verbose {
		w.batch.reply(okLine)
	}
}

// refuse reports an error that does not end the connection.
func (c *Client) refuse(w *publisher, text string) {
	c.Log(slog.LevelError, text)
	w.batch.reply(wire.AppendErr(nil, text))
}

// isFull reports whether the client may have no more subscriptions.
func (c *Client) isFull() bool {
	n := c.subs.len()
	for _, limit := range [...]int{c.broker.options().MaxSubscriptions, c.home.Load().terms.Load().limits.MaxSubscriptions} {
		if limit > 0 && n >= limit {
			return true
		}
	}
	return false
}

package pubsub

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"shoal/node/transport"
	"shoal/subjects"
	"shoal/wire"
)

// maxLocalLine limits the subjects and the queue name in one operation of a [Local]. Peers close a route whose lines
// are too long.
func (b *Broker) maxLocalLine() int { return b.options().MaxControlLine + controlLineAllowance/4 }

// maxLocalPending is the backlog in bytes above which messages for the handlers of a [Local] are dropped.
const maxLocalPending = 4 << 20

var (
	// ErrClosed is returned by a [Local] after Close.
	ErrClosed = errors.New("pubsub: the local client is closed")
	// ErrNoResponders is returned by [Local.Request] if nothing subscribes to the subject.
	ErrNoResponders = errors.New("pubsub: no responders")
)

// Local is a client within the process. It has no socket, no login and no permissions, and does not count as a
// connection. Its methods are safe for concurrent use.
type Local struct {
	session Session
	inbox   *inbox // nil if there is a sink

	done      chan struct{} // closed by Close
	closeOnce sync.Once

	mu         sync.Mutex // guards the rest; held while a batch is published
	closed     bool
	lastSID    int
	scratch    []byte // backs the current message
	keepsCache bool   // the client has published several messages at once
}

// LocalOptions configure a [Local].
type LocalOptions struct {
	// Account is the name of a configured account.
	Account string
	// NoEcho keeps the client's own messages from it.
	NoEcho bool
	// Sink receives the messages of all subscriptions as MSG and HMSG operations: those of one read of a
	// publisher in one piece, or in pieces of some 256 KiB. None is dropped. Its methods must not call the broker.
	//
	// Without a sink, each subscription has a handler. Publishers never wait for handlers: messages are dropped
	// while 4 MiB wait for them.
	Sink transport.Sink
}

// LocalSubscription describes a subscription of a [Local].
type LocalSubscription struct {
	// Subject may have wildcards. Queue is the name of a queue group, or empty.
	Subject, Queue string
	// Private hides the interest from other servers.
	Private bool
	// NoImports leaves out the messages that the account imports.
	NoImports bool
	// NoUnpack shows a pushed message under the subject to which it was sent, not under its original one.
	NoUnpack bool
	// Fenced leaves out a peer's messages until it has answered the PINGs that [Route.AwaitPong] has given up so far.
	// It does not apply to queue groups.
	Fenced bool
	// Handle gets the messages, and may keep them. One goroutine at a time calls the handlers of a client. It
	// must be nil if the client has a sink.
	Handle func(*Message)
}

// NewLocal returns a client within the process. The caller closes it before the broker stops.
func (b *Broker) NewLocal(o LocalOptions) (*Local, error) {
	if !b.accounts.has(o.Account) {
		return nil, fmt.Errorf("pubsub: Account %q is not configured", o.Account)
	}
	l := &Local{done: make(chan struct{})}
	c := &l.session
	if o.Sink != nil {
		c.open(b, transport.ToSink(o.Sink), 0, nil, &b.limits.sink)
	} else {
		l.inbox = &inbox{
			// The senders have checked the length of each line.
			parser:   wire.Parser{Role: wire.FromServer, Headers: true, MaxControlLine: math.MaxInt - 1},
			handlers: make(map[string]func(*Message)),
		}
		c.open(b, transport.ToWriter(l.inbox), 0, nil, &b.limits.local)
	}
	c.isLocal, c.noEcho = true, o.NoEcho
	c.headers.Store(true)
	c.account.Store(b.accounts.get(o.Account))
	b.sessions.addLocal(l)
	return l, nil
}

// Subscribe adds a subscription and returns its ID.
func (l *Local) Subscribe(o LocalSubscription) (sid string, err error) {
	switch {
	case !isWord(o.Subject) || !subjects.Valid(o.Subject):
		return "", fmt.Errorf("pubsub: Subject %q is not valid", o.Subject)
	case strings.ContainsAny(o.Queue, blanks):
		return "", fmt.Errorf("pubsub: Queue %q contains white space", o.Queue)
	case len(o.Subject)+len(o.Queue) > l.session.broker.maxLocalLine():
		return "", errors.New("pubsub: Subject and Queue are too long")
	case (o.Handle == nil) != (l.inbox == nil):
		return "", errors.New("pubsub: Handle must be set if, and only if, the client has no Sink")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return "", ErrClosed
	}
	l.lastSID++
	c, b := &l.session, l.session.broker
	s := &subscription{session: c, subject: o.Subject, queue: o.Queue, sid: strconv.Itoa(l.lastSID)}
	s.private, s.noImports, s.noUnpack = o.Private, o.NoImports, o.NoUnpack
	if o.Fenced {
		var x extras
		for _, r := range b.sessions.allRoutes() {
			x.fence.Add(&r.pings)
		}
		s.setExtras(x)
	}
	s.account.Store(c.account.Load())
	if l.inbox != nil {
		l.inbox.setHandler(s.sid, o.Handle)
	}
	b.BlockReload()
	c.subs.add(s)
	c.account.Load().subscribe(s)
	b.UnblockReload()
	b.interest.Announce()
	return s.sid, nil
}

// Withdraw makes a subscription private: peers stop sending to it. It still gets the messages that are under way,
// and those of local clients.
func (l *Local) Withdraw(sid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, b := l.session.subs.get([]byte(sid)), l.session.broker
	if s == nil || l.closed || s.private {
		return
	}
	b.BlockReload()
	for _, s := range append([]*subscription{s}, s.copyExtras().shadows...) {
		s.private = true
		b.interest.Add(s.account.Load().topic(s.subject, s.queue), -1)
	}
	b.UnblockReload()
	b.interest.Announce()
}

// Unsubscribe ends a subscription. When it returns, a sink has taken the subscription's last message. Messages
// that still wait for a handler are dropped.
func (l *Local) Unsubscribe(sid string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.session
	s := c.subs.get([]byte(sid))
	if s == nil || l.closed {
		return
	}
	c.endSubscription(s)
	c.broker.interest.Announce()
	if l.inbox != nil {
		l.inbox.setHandler(sid, nil)
	} else {
		c.senders.wait()
	}
}

// Publish sends messages as one batch: each receiver gets all of its messages in one write. Only a congested route
// makes it wait. It returns how many messages had a receiver. If one is not valid, none is sent.
func (l *Local) Publish(messages ...Message) (delivered int, err error) {
	return l.PublishIn(l.session.account.Load().name, messages...)
}

// PublishIn is Publish in another account.
func (l *Local) PublishIn(account string, messages ...Message) (delivered int, err error) {
	c := &l.session
	a := c.broker.accounts.get(account)
	if a == nil {
		return 0, fmt.Errorf("pubsub: there is no account %q", account)
	}
	for i := range messages {
		if err := messages[i].validate(c.broker.maxLocalLine()); err != nil {
			return 0, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return 0, ErrClosed
	}
	if c.active == nil {
		c.active = c.broker.newPublisher(c)
	}
	p := c.active
	p.cache.useAccount(a)
	for i := range messages {
		op := &p.parser.Op
		l.scratch = messages[i].fill(op, l.scratch[:0])
		p.msgs++
		p.bytes += uint64(len(op.Payload))
		if p.deliverAll(p.lookup(op), op, maxImportDepth) {
			delivered++
		}
		if p.batch.full {
			c.finish(p)
		}
	}
	p.parser.Op = wire.Op{} // the payload belongs to the caller
	if cap(l.scratch) > maxBuffer {
		l.scratch = nil
	}
	// A cache keeps its receivers in memory, which pays off only for a client that publishes in batches.
	if l.keepsCache = l.keepsCache || len(messages) > 1; l.keepsCache {
		c.finish(p)
	} else {
		c.release()
	}
	return delivered, nil
}

// Request publishes m with a new reply subject, and waits for the first response until ctx ends. A client with a
// sink cannot make requests, and neither can a handler of the same client.
func (l *Local) Request(ctx context.Context, m Message) (*Message, error) {
	if l.inbox == nil {
		return nil, errors.New("pubsub: a client with a Sink cannot make requests")
	}
	responses := make(chan *Message, 1)
	m.Reply = "_INBOX." + rand.Text()
	sid, err := l.Subscribe(LocalSubscription{Subject: m.Reply, Handle: func(r *Message) {
		select {
		case responses <- r:
		default:
		}
	}})
	if err != nil {
		return nil, err
	}
	defer l.Unsubscribe(sid)
	if n, err := l.Publish(m); n == 0 {
		return nil, cmp.Or(err, ErrNoResponders)
	}
	select {
	case r := <-responses:
		return r, nil
	case <-l.done:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("request to %q: %w", m.Subject, ctx.Err())
	}
}

// HasInterest reports whether another client, or a peer, would get a message on subject. A reply to a request
// from another account always counts, and [EntryQueue] never does.
func (l *Local) HasInterest(subject string) bool {
	a := l.session.account.Load()
	if strings.HasPrefix(subject, a.replies.Prefix()) {
		return true
	}
	var r subjects.Result[*subscription]
	a.index.Match([]byte(subject), &r)
	isOther := func(s *subscription) bool { return s.session != &l.session && s.queue != EntryQueue }
	return slices.ContainsFunc(r.Plain, isOther) ||
		slices.ContainsFunc(r.Queues, func(q subjects.Group[*subscription]) bool { return slices.ContainsFunc(q.Members, isOther) })
}

// State describes the client.
func (l *Local) State() SessionState { return l.session.State() }

// Close ends all subscriptions and requests, and drops the messages that wait for handlers. It does not wait for a
// running handler, so a handler may call it. When it returns, a sink has taken its last message.
func (l *Local) Close() {
	l.closeOnce.Do(func() {
		// leaveDelivery runs without mu. It waits for readers, which may call Publish through System.Traced.
		l.mu.Lock()
		l.closed = true
		l.mu.Unlock()
		close(l.done)
		c := &l.session
		if l.inbox != nil {
			for _, s := range c.subs.all() {
				l.inbox.setHandler(s.sid, nil)
			}
		}
		c.leaveDelivery()
		c.Cut(&transport.Ending{Reason: transport.ReasonClientClosed})
		c.broker.sessions.removeLocal(l)
	})
}

package pubsub

import (
	"io"
	"strconv"
	"strings"

	"shoal/node/transport"
	"shoal/wire"
)

// Pusher sends stored messages, which subscribers see under their original subjects. It is for one goroutine at a
// time. Mappings do not apply to its messages.
type Pusher struct {
	local        Local
	fields, tail []byte // back the current message
}

// Pushed is a message for a [Pusher]. Its subjects and its header must be valid.
type Pushed struct {
	// To is the subject that selects the receivers.
	To string
	// Subject is the original subject, or empty for an ordinary message. If it is set, Reply must be an
	// acknowledgement subject.
	Subject                string
	Reply, Header, Payload []byte
}

// NewPusher returns a pusher for the global account. The caller closes it before the broker stops.
func (b *Broker) NewPusher() *Pusher {
	u := &Pusher{local: Local{done: make(chan struct{})}}
	c := &u.local.session
	c.open(b, transport.ToWriter(io.Discard), 0, nil, &b.limits.local)
	c.isLocal = true
	c.account.Store(b.accounts.global)
	c.active = b.newPublisher(c)
	b.sessions.addLocal(&u.local)
	return u
}

// UseAccount selects the account for the following calls.
func (u *Pusher) UseAccount(name string) {
	c := &u.local.session
	c.active.cache.useAccount(c.broker.accounts.getOrCreate(name))
}

// Push adds m to the current batch, and reports whether it has a receiver. The caller must not block until Flush,
// because a receiver that unsubscribes waits for the batch.
func (u *Pusher) Push(m *Pushed) bool {
	p := u.local.session.active
	op, size := &p.parser.Op, len(m.Header)+len(m.Payload)
	u.fields = append(append(u.fields[:0], m.To...), m.Subject...)
	*op = wire.Op{Verb: wire.Pub, Subject: u.fields[:len(m.To):len(m.To)], Reply: m.Reply, HeaderLen: len(m.Header)}
	tail := u.tail[:0]
	if len(m.Reply) > 0 {
		tail = append(append(tail, m.Reply...), ' ')
	}
	if at := len(tail); len(m.Header) > 0 {
		tail = append(strconv.AppendInt(tail, int64(len(m.Header)), 10), ' ')
		op.Verb, op.HeaderText = wire.HPub, tail[at:len(tail)-1]
	}
	at := len(tail)
	tail = strconv.AppendInt(tail, int64(size), 10)
	op.SizeText = tail[at:]
	tail = append(append(append(tail, wire.CRLF...), m.Header...), m.Payload...)
	u.tail = append(tail, wire.CRLF...)
	op.Payload, op.Tail = tail[len(tail)-size:], u.tail

	p.msgs++
	p.bytes += uint64(size)
	if m.Subject != "" {
		p.pushedSubject = u.fields[len(m.To):]
	}
	delivered := p.deliverAll(p.cache.lookup(op.Subject), op, maxImportDepth)
	if p.pushedSubject = nil; p.batch.full {
		u.local.session.finish(p)
	}
	return delivered
}

// Flush sends the batch. Each receiver gets its messages in one write.
func (u *Pusher) Flush() {
	p := u.local.session.active
	if p.msgs > 0 {
		u.local.session.finish(p)
	}
	if cap(u.tail) > 8*maxBuffer {
		u.tail, p.packed, p.parser.Op = nil, nil, wire.Op{}
	}
}

// Close releases the pusher.
func (u *Pusher) Close() { u.local.Close() }

// Reach is the state of a subject's subscribers.
type Reach uint8

// The values of a [Reach].
const (
	ReachNone  Reach = iota // there is no subscriber
	ReachBusy               // all subscribers have a large backlog
	ReachReady              // a subscriber can take more
)

// Reach describes all subscribers that get a message on subject.
func (u *Pusher) Reach(subject string) Reach {
	return u.reach(subject, func(*subscription) bool { return true })
}

// ReachExact leaves out subscriptions with wildcards, and those whose queue group is not the given one.
func (u *Pusher) ReachExact(subject, queue string) Reach {
	return u.reach(subject, func(s *subscription) bool { return s.subject == subject && s.queue == queue })
}

func (u *Pusher) reach(subject string, counts func(*subscription) bool) (reach Reach) {
	c := &u.local.session.active.cache
	a := c.account
	for depth := 0; depth <= maxImportDepth && strings.HasPrefix(subject, a.replies.Prefix()); depth++ {
		r, ok := a.replies.Peek(subject)
		if !ok {
			return ReachNone
		}
		a, subject = a.broker.accounts.get(r.Account), r.To
	}
	u.fields = append(u.fields[:0], subject...)
	if _, services := a.config.Load().Match(u.fields); len(services) > 0 {
		return ReachReady
	}
	a.index.Match(u.fields, &c.result)
	look := func(subs []*subscription) {
		for _, s := range subs {
			switch {
			case reach == ReachReady || !counts(s):
			case s.session.IsBusy():
				reach = ReachBusy
			default:
				reach = ReachReady
			}
		}
	}
	look(c.result.Plain)
	for _, q := range c.result.Queues {
		look(q.Members)
	}
	return reach
}

// WatchInterest makes the broker call changed after a subscription in the account begins or ends, including those of
// peers and of importing accounts. changed must neither block nor call the broker. It replaces an earlier function,
// and may be nil.
func (b *Broker) WatchInterest(account string, changed func(pattern string)) {
	b.accounts.getOrCreate(account).watcher.Store(&changed)
}

func (a *account) notifyWatcher(s *subscription) {
	if changed := a.watcher.Load(); changed != nil && *changed != nil {
		(*changed)(s.subject)
	}
}

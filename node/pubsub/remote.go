package pubsub

import (
	"slices"

	"shoal/node/pubsub/interest"
	"shoal/node/transport"
	"shoal/subjects"
	"shoal/wire"
)

// remoteSID returns a key for the interest in op that is unique per peer. Its parts contain no spaces.
func remoteSID(op *wire.Op) string {
	if len(op.Origin) == 0 && len(op.Queue) == 0 && string(op.Account) == GlobalAccount {
		return string(op.Subject)
	}
	return string(op.Subject) + " " + string(op.Queue) + " " + string(op.Origin) + " " + string(op.Account)
}

// accountOf returns the account of an operation, or nil if there are too many accounts. It creates unknown
// accounts, because a reload may configure them later.
func (r *Route) accountOf(op *wire.Op) *account {
	if a := r.lastAccount; a != nil && a.name == string(op.Account) {
		return a
	}
	a := r.broker.accounts.getOrCreateForPeer(string(op.Account))
	if a != nil {
		r.lastAccount = a
	}
	return a
}

// addInterest executes RS+ and LS+.
func (r *Route) addInterest(op *wire.Op) {
	account := r.accountOf(op)
	if account == nil {
		return
	}
	subject := string(op.Subject)
	if !subjects.Valid(subject) {
		// Send no error. nats-server does, but it also closes a route that sends it one.
		return
	}
	sid := remoteSID(op)
	if s := r.subs.get([]byte(sid)); s != nil {
		s.weight.Store(int32(op.Max))
		return
	}
	r.broker.BlockReload()
	defer r.broker.UnblockReload()
	s := &subscription{
		session: &r.Session,
		subject: subject,
		queue:   string(op.Queue),
		sid:     sid,
		leaf:    len(op.Origin) > 0,
	}
	s.weight.Store(int32(op.Max))
	r.insertInterest(s, account)
}

// insertInterest adds the peer's interest, if the permissions export it. The caller blocks reloads.
func (r *Route) insertInterest(s *subscription, account *account) {
	rules := r.broker.routeRules.Load()
	if !r.checkExport(rules, s.subject) {
		return
	}
	if s.sid == s.subject {
		s.sid = s.subject // shares the memory
	}
	s.account.Store(account)
	s.setFilter(rules)
	account.index.Insert(s.subject, s.queue, s)
	account.notifyWatcher(s)
	r.subs.add(s) // last, so that a subscription in the statistics already gets messages
}

// removeInterest executes RS- and LS-.
func (r *Route) removeInterest(op *wire.Op) {
	if s := r.subs.get([]byte(remoteSID(op))); s != nil {
		r.endSubscription(s)
		if b := r.broker; s.queue != "" && b.draining.Load() {
			b.interest.WithdrawQueue(s.account.Load().topic(s.subject, s.queue), b.hasMembersElsewhere)
		}
	}
}

// hasMembersElsewhere reports whether a queue group has members on a peer that is not leaving.
func (b *Broker) hasMembersElsewhere(key interest.Topic) bool {
	sid := []byte(remoteSID(&wire.Op{
		Account: []byte(key.Account.Value()),
		Subject: []byte(key.Subject),
		Queue:   []byte(key.Queue),
	}))
	for _, r := range b.sessions.allRoutes() {
		if r.joined.Load() && !r.penalties.has(PenaltyLeaving) && r.subs.has(sid) {
			return true
		}
	}
	return false
}

// deliver executes RMSG, HMSG and LMSG. The message goes to all plain subscriptions of clients, and to one
// member of each queue group that the peer names.
func (r *Route) deliver(p *publisher, op *wire.Op) {
	p.msgs++
	p.bytes += uint64(len(op.Payload))
	account := r.accountOf(op)
	if account == nil {
		return
	}
	p.cache.useAccount(account)
	p.cache.routed.InMsgs++
	p.cache.routed.InBytes += uint64(len(op.Payload))
	p.unserved = p.unserved[:0]
	e := p.cache.lookup(op.Subject)
	shown := op
	if reply, subject, ok := unpackPush(op.Reply); ok {
		unpacked := *op
		unpacked.Reply, unpacked.Tail = reply, nil
		shown, p.pushedSubject = &unpacked, subject
	}
	p.deliver(e, shown)
	replies := e.forwarding != nil && e.forwarding.reply // e may be reused for another subject
	if len(p.unserved) > 0 {
		r.bounce(p, op)
	}
	if replies {
		p.forwardResponse(shown)
	}
	p.pushedSubject = nil
}

// bounce forwards a message for queue groups that lost their last local member while it was in flight. This
// is the only case in which a message takes a second hop. It goes to another peer with a member, or else back
// to its sender.
//
// The lost interest is announced first. Otherwise the peer would keep returning the message.
func (r *Route) bounce(p *publisher, op *wire.Op) {
	b := r.broker
	p.batch.flushPart()
	b.interest.Announce()
	p.cache.index.Match(op.Subject, &p.cache.result)
	type share struct {
		to     *Session
		queues [][]byte
	}
	var shares []share
	for _, name := range p.unserved {
		to := r.bounceTarget(p.cache.result.Members(string(name)), op.Subject)
		if to == nil {
			continue
		}
		i := slices.IndexFunc(shares, func(s share) bool { return s.to == to })
		if i < 0 {
			i = len(shares)
			shares = append(shares, share{to: to})
		}
		shares[i].queues = append(shares[i].queues, name)
	}
	for _, s := range shares {
		again := *op
		again.Verb, again.Origin, again.Queues = wire.RMsg, nil, s.queues
		if s.to.route.scope.IsDedicated() {
			again.Account = nil
		}
		if op.HasHeaders() && op.HeaderLen > 0 {
			again.Verb = wire.RHMsg
			if !s.to.headers.Load() {
				again.Verb, again.HeaderText, again.SizeText = wire.RMsg, nil, nil
				again.Payload = op.Payload[op.HeaderLen:]
			}
		}
		p.cache.routed.Sent(1, len(again.Payload))
		var buf transport.Buffer
		buf.AddMessage(b.Engine, again.Append(nil), nil, len(again.Payload))
		s.to.Send(&buf)
		buf.Reset(b.Engine)
	}
}

// bounceTarget returns a peer that has one of the members, preferably not r. It returns nil if there is none.
func (r *Route) bounceTarget(members []*subscription, subject []byte) (to *Session) {
	for _, s := range members {
		if s.session.isRoute && !s.isFiltered(subject) && (to == nil || to == &r.Session) {
			to = s.session
		}
	}
	return to
}

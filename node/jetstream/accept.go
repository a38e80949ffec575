package jetstream

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/wire"
)

// acceptTimeout limits how long a node that may not be the leader keeps an entry node waiting.
const acceptTimeout = 400 * time.Millisecond

// acceptForwarded returns the ID of this server if it has taken the messages, and otherwise nothing.
func (c *clustered) acceptForwarded(ctx context.Context, from streams.NodeID, body []byte) ([]byte, error) {
	e, err := decodeEnvelope(body)
	if err != nil || len(e.messages) == 0 || !c.accept(ctx, from, &e) {
		return nil, err
	}
	return []byte(c.host.ID()), nil
}

// accept takes all messages, as if they came from a client of this node, or none.
func (c *clustered) accept(ctx context.Context, from streams.NodeID, e *envelope) (taken bool) {
	st := c.awaitOpen(ctx, e)
	if st == nil {
		return false
	}
	a := st.account
	var unreachable map[string]bool
	if from != c.cluster.ID() {
		unreachable = c.catchUp(a, e)
	}
	// A leader that was frozen learns here that it is deposed, so it does not answer in addition to its successor.
	hasRequests := slices.ContainsFunc(e.messages, func(m message) bool { return m.isRequest() })
	if hasRequests && !c.syncReplica(ctx, st.Replica()) {
		return false
	}
	a.intake.With(func() {
		if taken = st.isOpen.Load() && st.IsLeader() && ctx.Err() == nil && !(hasRequests && st.isDeleting.Load()); !taken {
			return
		}
		op := new(wire.Op)
		for _, m := range e.messages {
			if *op = *m.op(); a.takeForConsumer(op) {
				continue
			}
			r := a.newRequest(op)
			if r.target, r.kind = st, m.kind; unreachable[r.reply] {
				r.relay = func(list ...pubsub.Message) { c.relay(from, a, list) }
			}
			r.enqueue()
		}
		a.consumers.flush()
		if e.messages[len(e.messages)-1].kind == kindDelete { // later requests stay in order at their entry nodes
			st.isDeleting.Store(true)
			st.schedule(func() { st.isDeleting.Store(false) })
		}
	})
	return taken
}

// awaitOpen returns the stream if this node serves it now or in a moment, or else nil.
func (c *clustered) awaitOpen(ctx context.Context, e *envelope) *stream {
	a := c.account(e.account)
	if a == nil {
		return nil
	}
	st := a.stream(e.stream)
	if st != nil && st.isOpen.Load() {
		return st
	}
	ctx, cancel := context.WithTimeout(ctx, acceptTimeout)
	defer cancel()
	if st == nil && c.ledHandle(e.account, e.stream) != nil {
		await(ctx, c.changes.add(e.account, e.stream))
		st = a.stream(e.stream)
	}
	if st == nil || !await(ctx, st.loaded) || !st.isOpen.Load() {
		return nil
	}
	return st
}

// syncReplica reports whether the replica now has all that was acknowledged.
func (c *clustered) syncReplica(ctx context.Context, r *streams.Replica) bool {
	if r.Group() <= streams.FileGroup {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return r.Sync(ctx) == nil
}

// catchUp waits for the publishes and subscriptions that the messages may have overtaken, because those travel on
// the routes. It returns the reply subjects that still have no subscriber.
func (c *clustered) catchUp(a *account, e *envelope) (unreachable map[string]bool) {
	unreachable, readsState := make(map[string]bool), false
	for _, m := range e.messages {
		readsState = readsState || m.isRequest() || m.kind == kindPull && bytes.Contains(m.payload, []byte("no_wait"))
		if len(m.reply) > 0 && !a.intake.HasInterest(string(m.reply)) {
			unreachable[string(m.reply)] = true
		}
	}
	for _, server := range []string{e.server, ""} { // the client may be on a server without streams
		if readsState || len(unreachable) > 0 {
			c.roundTrip(a.name, server)
			maps.DeleteFunc(unreachable, func(reply string, _ bool) bool { return a.intake.HasInterest(reply) })
		}
		readsState = false
	}
	return unreachable
}

// relay makes the entry node publish responses.
func (c *clustered) relay(entry streams.NodeID, a *account, list []pubsub.Message) {
	e := envelope{account: a.name}
	for _, m := range list {
		e.messages = append(e.messages, message{subject: []byte(m.Subject), payload: slices.Concat(m.Header, m.Payload), headerLen: len(m.Header)})
	}
	ctx, cancel := c.timeout(answerTimeout)
	defer cancel()
	if _, err := c.cluster.Call(ctx, entry, methodRelay, e.encode()); err != nil {
		c.log.Debug("Cannot pass a JetStream response to the node that took the request", "error", err)
	}
}

func (c *clustered) acceptRelayed(_ context.Context, _ streams.NodeID, body []byte) ([]byte, error) {
	e, err := decodeEnvelope(body)
	if a := c.account(e.account); a != nil && err == nil {
		for _, m := range e.messages {
			c.send(a.out, pubsub.Message{Subject: string(m.subject), Header: m.payload[:m.headerLen], Payload: m.payload[m.headerLen:]})
		}
	}
	return nil, err
}

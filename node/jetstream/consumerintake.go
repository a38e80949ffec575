package jetstream

import (
	"bytes"

	"shoal/node/jetstream/consumer"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/subjects"
	"shoal/wire"
)

// accountConsumers passes the messages of clients to the consumers of an account. Its own fields belong to the intake.
type accountConsumers struct {
	*consumer.Account
	last *consumer.Consumer // has got messages in this batch, and is not yet woken
}

// flush wakes the consumer of the previous messages.
func (ac *accountConsumers) flush() {
	if ac.last != nil {
		ac.last.Wake()
		ac.last = nil
	}
}

// takeForConsumer queues an acknowledgement, a flow control response or a pull request. It reports false for any
// other message. It runs in the intake.
func (a *account) takeForConsumer(op *wire.Op) bool {
	header, body := op.Payload[:op.HeaderLen], op.Payload[op.HeaderLen:]
	if !bytes.HasPrefix(op.Subject, []byte(apiPrefix)) {
		stream, name, rest := a.consumers.SplitReply(op.Subject)
		switch c := a.addressee(stream, name); {
		case c != nil && bytes.HasPrefix(op.Subject, []byte(consumer.FlowPrefix)):
			c.Flow(rest, header)
		case c != nil && c.Config().AckPolicy != api.AckNone:
			c.Ack(rest, op.Reply, body)
		case !a.service.mode.forward(a, string(stream), kindAck, op):
			a.disown(op)
		}
		return true
	}
	names, ok := bytes.CutPrefix(op.Subject, []byte(pullPrefix))
	if !ok || subjects.NumTokens(names) != 2 {
		return false
	}
	stream, name, _ := bytes.Cut(names, []byte{'.'})
	switch c := a.addressee(stream, name); {
	case c == nil:
		if !a.service.mode.forward(a, string(stream), kindPull, op) {
			a.disown(op)
		}
	case checkLevel(header) != nil:
		a.lanes.refuse(pubsub.Message{Subject: string(op.Reply), Header: statusHeader("412 Required Api Level")})
	case !bytes.Contains(body, []byte("no_wait")) || !a.pullWhenSettled(c, op.Reply, body):
		c.Pull(op.Reply, body)
	}
	return true
}

// addressee returns the named consumer, or nil. The next flush wakes it.
func (a *account) addressee(stream, name []byte) *consumer.Consumer {
	ac := &a.consumers
	if c := ac.last; c != nil && c.Name() == string(name) && c.Stream().Name() == string(stream) {
		return c
	}
	ac.flush()
	if st := a.stream(string(stream)); st != nil && st.isOpen.Load() {
		ac.last = st.consumer(string(name))
	}
	return ac.last
}

// disown answers a request as if the intake did not subscribe to its subject.
func (a *account) disown(op *wire.Op) {
	if len(op.Reply) > 0 {
		const overhead = 256
		subject, reply := string(op.Subject), string(op.Reply)
		a.lanes.add(laneKey{kind: laneRefusals}, job{overhead + len(subject) + len(reply), func(out *outbox) {
			// The consumer may be in another account or domain.
			if !a.intake.HasInterest(subject) && !a.isImported(subject) {
				out.add(noResponders(subject, reply))
			}
		}})
	}
}

// pullWhenSettled delays a request until the earlier publishes without an acknowledgement are stored, so that it does
// not find the stream empty. It reports false if it has not taken the request.
func (a *account) pullWhenSettled(c *consumer.Consumer, reply, body []byte) bool {
	st := a.stream(c.Stream().Name())
	if st == nil || st.settled.Load() >= st.unacked.Load() {
		return false
	}
	reply, body = bytes.Clone(reply), bytes.Clone(body)
	return a.lanes.add(laneKey{laneDirect, st.Name()}, job{len(reply) + len(body), func(*outbox) {
		st.settle()
		a.intake.With(func() {
			if st.isOpen.Load() {
				c.Pull(reply, body)
				c.Wake()
			} else {
				a.endPull(string(reply))
			}
		})
	}})
}

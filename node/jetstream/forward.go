package jetstream

import (
	"context"
	"errors"
	"slices"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/pulls"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/link"
	"shoal/wire"
)

// Methods of the calls between nodes.
const (
	methodForward = "jetstream.forward"
	methodRelay   = "jetstream.relay"
	methodSurvey  = "jetstream.survey"
)

const (
	maxRetryPause = 50 * time.Millisecond
	// answerTimeout is the time that a former leader gets to answer a call.
	answerTimeout = 500 * time.Millisecond
)

func (c *clustered) forward(a *account, name string, kind messageKind, op *wire.Op) bool {
	st := a.stream(name)
	switch {
	case name == "":
	case kind <= kindPull && st != nil && st.isOpen.Load():
	case kind == kindDirect && c.cluster.Stream(a.name, name) != nil:
	default:
		c.enqueue(a, name, newMessage(kind, op))
		return true
	}
	return false
}

// reroute sends a request that this node has not executed to the leader of the named stream.
func (c *clustered) reroute(r *request, name string) {
	c.enqueue(r.account, name, newMessage(r.kind, &wire.Op{
		Subject: []byte(r.subject), Reply: []byte(r.reply), Payload: slices.Concat(r.header, r.body), HeaderLen: len(r.header),
	}))
}

// deliver returns when the leader of the stream has taken all messages, or this node has answered them.
func (c *clustered) deliver(a *account, name string, batch []message) {
	for pause := time.Millisecond; len(batch) > 0; {
		leader, missing := c.findLeader(a, name, batch[0].deadline)
		if missing != nil {
			batch = c.answerWithoutLeader(a, name, batch, missing)
			continue
		}
		taken, err := c.offer(a, leader, &envelope{c.host.ID(), a.name, name, batch})
		if taken {
			return
		}
		if err != nil && !errors.Is(err, link.ErrNotSent) {
			batch = slices.DeleteFunc(batch, a.abandon)
		}
		await(c.finishing, time.After(pause))
		pause = min(2*pause, maxRetryPause)
	}
}

func (c *clustered) findLeader(a *account, name string, deadline time.Time) (streams.NodeID, *api.Error) {
	if c.finishing.Err() != nil || !time.Now().Before(deadline) {
		return 0, api.CodeUnavailable.Err()
	}
	if leader := c.cluster.Leader(a.name, name); leader != 0 {
		return leader, nil
	}
	ctx, cancel := context.WithDeadline(c.finishing, deadline)
	defer cancel()
	return c.cluster.AwaitLeader(ctx, a.name, name)
}

// offer reports whether a node has taken the messages. It gives up on a silent node that no longer leads.
func (c *clustered) offer(a *account, leader streams.NodeID, e *envelope) (taken bool, _ error) {
	ctx, cancel := context.WithTimeout(c.finishing, max(time.Until(e.messages[0].deadline), 0)+answerTimeout)
	defer cancel()
	if leader == c.cluster.ID() {
		return c.accept(ctx, leader, e), nil
	}
	server, err := c.callWhile(ctx, leader, methodForward, e.encode(), func() bool {
		return c.cluster.Leader(e.account, e.stream) == leader || c.wasHeard(leader, answerTimeout)
	})
	if err != nil || len(server) == 0 {
		return false, err
	}
	for _, m := range e.messages {
		if m.kind == kindPull {
			a.pulls.Add(pulls.Holder{Stream: e.stream, Node: leader, Server: string(server)}, m.subject, m.reply, m.payload[m.headerLen:])
		}
	}
	return true, nil
}

// callWhile calls a node. If the answer is late, it waits only as long as the condition holds.
func (c *clustered) callWhile(ctx context.Context, node streams.NodeID, method string, body []byte, holds func() bool) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	timer := time.AfterFunc(answerTimeout, func() {
		defer close(ended)
		for holds() && await(ctx, time.After(maxRetryPause)) {
		}
		cancel()
	})
	defer func() {
		if cancel(); !timer.Stop() {
			<-ended
		}
	}()
	return c.cluster.Call(ctx, node, method, body)
}

// endPull makes a client repeat its pull request.
func (a *account) endPull(reply string) {
	a.lanes.refuse(pubsub.Message{Subject: reply, Header: statusHeader(string(consumer.LeaderChange))})
}

// abandon answers a message that a leader may have executed. It reports false if the message can be repeated.
func (a *account) abandon(m message) bool {
	switch m.kind {
	case kindPull:
		a.endPull(string(m.reply))
	case kindWrite, kindDelete:
		a.newRequest(m.op()).respond(nil, api.CodeUnavailable.Err())
	default:
		return false
	}
	return true
}

// answerWithoutLeader executes messages on the entry node. It returns those that still look for a leader.
func (c *clustered) answerWithoutLeader(a *account, name string, batch []message, missing *api.Error) []message {
	out, isLate := outbox{account: a}, missing.Code == api.CodeUnavailable
	defer out.flush()
	for i := range batch {
		switch m := &batch[i]; {
		case isLate && i > 0 && time.Now().Before(m.deadline):
			return batch[i:]
		case isLate && m.kind == kindPull && c.finishing.Err() == nil:
			a.endPull(string(m.reply))
		case !m.isRequest():
			a.disown(m.op())
		default:
			r := a.newRequest(m.op())
			r.missing, r.isForMirror = missing, name != r.args[0]
			if r.run(&out); r.isPending {
				m.kind, m.deadline = r.kind, time.Now().Add(leaderTimeout)
				return batch[i:]
			}
		}
	}
	return nil
}

package consumer

import (
	"crypto/rand"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// The window of flow control doubles with each response. A request goes out when half of it is used.
const (
	minWindow = 2 << 20
	maxWindow = 32 << 20
)

// A new consumer with a larger backlog waits a moment. A client can set the limits of its subscription only after it has
// the response, and the messages would otherwise arrive together with that.
const (
	maxEagerBacklog = 32
	backlogDelay    = 2 * time.Millisecond
)

// pushState is the state of a consumer with a deliver subject.
type pushState struct {
	bound    bool    // the subject has a subscriber
	lastSent instant // a message or a heartbeat

	window, inFlight int    // bytes
	flowID           string // of the unanswered flow control request
	flowBytes        int    // the part of inFlight that was sent before that request
}

// checkBound looks for the subscribers of the deliver subject. Wildcards do not count, so that a client that
// watches all traffic consumes no messages.
func (t *turn) checkBound() pubsub.Reach {
	reach := t.out.ReachExact(t.config.DeliverSubject, t.config.DeliverGroup)
	if bound := reach != pubsub.ReachNone; bound != t.push.bound {
		// A new subscriber cannot answer the flow control request that its predecessor got.
		*t.push, t.activity.last = pushState{bound: bound, lastSent: t.now, window: minWindow}, t.now
	}
	return reach
}

func (t *turn) servePush() {
	p := t.push
	switch reach := t.checkBound(); {
	case reach == pubsub.ReachNone:
		return
	case reach == pubsub.ReachBusy:
		t.retryBusy()
	case p.inFlight <= p.window:
		t.deliver(maxBatchMsgs)
	}
	acksByFlow := t.config.AckPolicy == api.AckFlowControl && t.unacked.len() > 0
	if acksByFlow && p.lastSent == t.now && t.ackRoom() <= t.config.MaxAckPending/2 {
		t.requestFlow()
	}
	interval := t.config.IdleHeartbeat
	if interval == 0 {
		return
	}
	if p.lastSent.add(interval) <= t.now {
		t.passFiltered()
		header := t.heartbeat()
		if p.flowID != "" {
			header = api.AppendHeader(header, headerStalled, t.flowSubject())
		}
		t.sendStatus(t.config.DeliverSubject, header)
		if p.lastSent = t.now; acksByFlow {
			t.requestFlow()
		}
	}
	t.wakeBy(p.lastSent.add(interval))
}

func (t *turn) sendPushed(m *pubsub.Pushed) bool {
	p := t.push
	if m.To = t.config.DeliverSubject; p.inFlight > p.window {
		return false
	}
	if !t.emitMessage(m) {
		t.wakeBy(t.now.add(retryInterval)) // permissions may deny the subject, and their change wakes no consumer
		return false
	}
	if p.lastSent = t.now; t.config.FlowControl {
		if p.inFlight += sizeOf(m); p.inFlight > p.window/2 {
			t.requestFlow()
		}
	}
	return true
}

func (t *turn) flowSubject() []byte {
	return append(t.appendAddress(nil, FlowPrefix), t.push.flowID...)
}

// requestFlow sends a flow control request unless one is unanswered.
func (t *turn) requestFlow() {
	if p := t.push; p.flowID == "" {
		p.flowID, p.flowBytes = rand.Text()[:4], p.inFlight
		t.emitStatus(&pubsub.Pushed{To: t.config.DeliverSubject, Reply: t.flowSubject(), Header: status(statusFlowControl)})
	}
}

// executeFlow executes the response to a flow control request. Under the ack policy flow_control, its header says up
// to which message the receiver has stored.
func (t *turn) executeFlow(id string, header []byte) {
	p := t.push
	if p == nil || id != p.flowID {
		return
	}
	p.window, p.inFlight = min(2*p.window, maxWindow), p.inFlight-p.flowBytes
	p.flowID, p.flowBytes = "", 0
	if t.config.AckPolicy == api.AckFlowControl {
		number := func(name string) uint64 {
			n, _ := strconv.ParseUint(string(api.Header(header, name)), 10, 64) // 0 acknowledges nothing
			return n
		}
		t.acknowledge(delivery{seq: min(number(headerLastStream), t.delivered.Stream), consumerSeq: number(headerLastConsumer)}, false)
	}
	if p.inFlight > p.window/2 {
		t.requestFlow()
	}
}

package consumer

import (
	"math"
	"slices"
	"time"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// maxWaitingBytes limits the waiting requests of an account, because its clients choose max_waiting. Each consumer
// may have one request regardless, so that none starves.
const maxWaitingBytes = 64 << 20

// pullState holds the requests of a pull consumer.
type pullState struct {
	waiting   []*request // by priority, and then in the order in which they get messages
	nextCheck instant    // no request expires or needs a heartbeat earlier
	nextSweep instant    // the earliest time to make room in a full list
	pin       *pin       // nil if no client is pinned
}

// executePull adds a request to the waiting ones, or refuses it.
func (t *turn) executePull(reply, body string) {
	if reply == "" {
		return
	}
	if t.push != nil {
		t.sendStatus(reply, status(statusPushBased))
		return
	}
	r, err := parseRequest(body)
	if err != nil {
		t.sendStatus(reply, status(statusBadRequest+err.Error()))
		return
	}
	t.activity.last = t.now
	if refusal := t.admit(r); refusal != "" {
		t.sendStatus(reply, status(refusal))
		return
	}
	p := &t.pull
	if t.isFull() && t.now >= p.nextSweep {
		p.nextSweep = t.now.add(scanPause(len(p.waiting)))
		t.servePull() // requests that arrive together need not wait together
		t.dropAbandoned()
	}
	if t.isFull() {
		if r.Heartbeat == 0 { // other clients would ask again at once; they notice the missing heartbeats instead
			t.sendStatus(reply, status(statusExceeded+"MaxWaiting"))
		}
		return
	}
	if r.reply, r.deadline = reply, never; r.Expires != 0 {
		r.deadline = t.now.add(r.Expires.Truncate(time.Microsecond)) // a shorter time is over already
	}
	if t.config.PriorityPolicy != api.PriorityPrioritized {
		r.Priority = 0
	}
	r.delayHeartbeat(t.now)
	t.addWaiting(r)
}

func (t *turn) addWaiting(r *request) {
	p := &t.pull
	p.nextCheck = min(p.nextCheck, r.deadline, r.heartbeatAt)
	p.insert(r)
	const overhead = 192
	r.size = int64(overhead + len(r.reply) + len(r.Group) + len(r.PinID))
	t.account.waitingBytes.Add(r.size)
}

// isFull reports whether no further request may wait.
func (t *turn) isFull() bool {
	n := len(t.pull.waiting)
	return n >= t.config.MaxWaiting || n > 0 && t.account.waitingBytes.Load() >= maxWaitingBytes
}

// refund returns the memory of a request that no longer waits to the account.
func (t *turn) refund(r *request) { t.account.waitingBytes.Add(-r.size) }

// admit returns the status that ends a new request at once, or "".
func (t *turn) admit(r *request) string {
	if refusal := r.check(t.config); refusal != "" {
		return refusal
	}
	if !t.renewPin(r) {
		return statusPinMismatch
	}
	if r.NoWait && r.Expires == 0 {
		t.findOverdue()
		unread := t.unread()
		if t.paused || unread == 0 && !t.hasOverdue() {
			return statusNoMessages
		}
		if t.dropAbandoned(); unread+uint64(len(t.overdue)) <= uint64(t.demand(math.MaxInt32)) {
			return statusRequestsPending
		}
	}
	return ""
}

// insert puts r behind the requests of its priority.
func (p *pullState) insert(r *request) {
	i := len(p.waiting)
	for i > 0 && p.waiting[i-1].Priority > r.Priority {
		i--
	}
	p.waiting = slices.Insert(p.waiting, i, r)
}

// demand returns the number of messages that the requests can take now, up to limit.
func (t *turn) demand(limit int) (n int) {
	var unread uint64
	if t.config.PriorityPolicy == api.PriorityOverflow {
		unread = t.unread()
	}
	for i := 0; i < len(t.pull.waiting) && n < limit; i++ {
		r := t.pull.waiting[i]
		if r.busy = r.busy && t.out.Reach(r.reply) == pubsub.ReachBusy; r.busy {
			t.retryBusy()
		} else if !t.isStandby(r, unread) {
			n += min(max(r.Batch, 1), limit-n)
		}
	}
	return n
}

func (t *turn) servePull() {
	p := &t.pull
	t.checkPin()
	if len(p.waiting) == 0 {
		return
	}
	t.checkRequests()
	if t.deliver(t.demand(maxBatchMsgs)) {
		t.endRequests(func(r *request) bool {
			end := r.NoWait && (r.served || r.Expires == 0)
			if end {
				t.sendStatus(r.reply, status(statusNoMessages))
			}
			return end
		})
	}
	if len(p.waiting) > 0 {
		t.wakeBy(p.nextCheck)
	}
}

// checkRequests ends the requests that have expired, and sends the heartbeats that are due.
func (t *turn) checkRequests() {
	p := &t.pull
	if t.now < p.nextCheck {
		return
	}
	p.nextCheck = never
	t.passFiltered()
	t.endRequests(func(r *request) bool {
		if r.deadline <= t.now {
			t.sendStatus(r.reply, r.ending(statusTimeout))
			return true
		}
		if r.heartbeatAt <= t.now {
			if r.delayHeartbeat(t.now); !t.sendStatus(r.reply, t.heartbeat()) {
				return true
			}
		}
		p.nextCheck = min(p.nextCheck, r.deadline, r.heartbeatAt)
		return false
	})
}

// endRequests removes the requests for which end reports true.
func (t *turn) endRequests(end func(*request) bool) {
	before := len(t.pull.waiting)
	if t.dropRequests(end); len(t.pull.waiting) < before {
		t.activity.last = t.now
	}
}

// dropRequests is endRequests, but does not count as activity.
func (t *turn) dropRequests(drop func(*request) bool) {
	t.pull.waiting = slices.DeleteFunc(t.pull.waiting, func(r *request) bool {
		dropped := drop(r)
		if dropped {
			t.refund(r)
		}
		return dropped
	})
}

// dropAbandoned removes the requests whose reply subjects have no subscriber.
func (t *turn) dropAbandoned() {
	t.dropRequests(func(r *request) bool { return t.out.Reach(r.reply) == pubsub.ReachNone })
}

// sendPulled gives a message to the first request that takes it. unread includes the message if it is new.
func (t *turn) sendPulled(m *pubsub.Pushed, unread uint64) bool {
	p := &t.pull
	for i := 0; i < len(p.waiting); {
		r := p.waiting[i]
		sent, ended := t.offer(r, *m, unread)
		switch {
		case ended:
			t.refund(r)
			p.waiting, t.activity.last = slices.Delete(p.waiting, i, i+1), t.now
		case !sent:
			i++
		case i < len(p.waiting)-1:
			p.waiting = slices.Delete(p.waiting, i, i+1)
			p.insert(r)
		}
		if sent {
			return true
		}
	}
	return false
}

// offer tries to send a message to one request.
func (t *turn) offer(r *request, m pubsub.Pushed, unread uint64) (sent, ended bool) {
	if r.busy || t.isStandby(r, unread) {
		return false, false
	}
	if r.readyAt != t.now {
		switch t.out.Reach(r.reply) {
		case pubsub.ReachNone:
			return false, true
		case pubsub.ReachBusy:
			r.busy = true
			t.retryBusy()
			return false, false
		}
		r.readyAt = t.now
	}
	if t.config.PriorityPolicy == api.PriorityPinnedClient {
		if !t.claimPin(r) {
			t.sendStatus(r.reply, r.ending(statusWrongPin))
			return false, true
		}
		t.pinHeader = api.AppendHeader(append(t.pinHeader[:0], m.Header...), headerPinID, r.PinID)
		m.Header = t.pinHeader
	}
	size, limited := sizeOf(&m), r.MaxBytes > 0
	if limited && size > r.MaxBytes {
		t.sendStatus(r.reply, r.ending(statusTooLarge))
		return false, true
	}
	if m.To = r.reply; !t.emitMessage(&m) {
		return false, true
	}
	r.Batch, r.served = max(r.Batch, 0)-1, true
	r.delayHeartbeat(t.now)
	if limited {
		if r.MaxBytes -= size; r.Batch <= 0 && r.MaxBytes > 0 {
			t.sendStatus(r.reply, r.ending(statusBatchCompleted))
		}
	}
	return true, r.Batch <= 0 || limited && r.MaxBytes == 0
}

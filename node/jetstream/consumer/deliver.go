package consumer

import (
	"math"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// Limits of one batch. Other consumers get their turns between two batches.
const (
	maxBatchMsgs  = 512
	maxBatchBytes = 192 << 10
	maxPacedMsgs  = 16 // if a rate limit or the original timing may stop the batch
)

// deliver sends one batch of at most n messages, overdue ones first. It reports whether no message is left.
func (t *turn) deliver(n int) (drained bool) {
	if n == 0 || t.paused || !t.started || t.held != nil {
		return false
	}
	if t.now < t.pace.notBefore {
		t.wakeBy(t.pace.notBefore)
		return false
	}
	if t.isPaced() {
		n = min(n, maxPacedMsgs)
	}
	t.reply = t.appendAddress(t.reply[:0], AckPrefix)
	t.addressLen = len(t.reply)
	if len(t.overdue) > 0 {
		if t.redeliver(n) {
			t.wakeBy(t.now)
		}
		return false
	}
	if n = min(n, t.ackRoom()); n <= 0 {
		return false
	}
	if t.out.Flush(); !t.seekBack() {
		return false
	}
	unread, err := t.cursor.Read(&t.batch, n, maxBatchBytes)
	if !t.checkRead(err) {
		return false
	}
	t.now = t.account.pool.now() // the read may have been slow
	for i := range t.batch.Msgs {
		m := &t.batch.Msgs[i]
		if !t.send(m, 1, unread+uint64(len(t.batch.Msgs)-1-i)) {
			t.out.Flush()
			t.rewind = m.Seq
			t.seekBack()
			return false
		}
		t.delivered.Stream, t.changed = m.Seq, true
		if t.config.AckPolicy == api.AckNone {
			t.ackFloor = t.delivered
			continue
		}
		e := entry{seq: m.Seq, consumerSeq: t.delivered.Consumer, deliveries: 1, kiB: uint16(min((len(m.Header)+len(m.Payload))>>10, math.MaxUint16))}
		t.await(&e, t.now)
		t.unacked.add(e)
	}
	if unread > 0 && len(t.batch.Msgs) > 0 && (t.push != nil || len(t.pull.waiting) > 0) {
		t.wakeBy(t.now)
	}
	return unread == 0
}

// seekBack returns the messages that were read but not sent to the cursor. It reports false if that fails.
func (t *turn) seekBack() bool {
	if t.rewind != 0 && t.checkRead(t.cursor.Seek(t.rewind)) {
		t.rewind = 0
	}
	return t.rewind == 0
}

// ackRoom returns the number of new messages that max_ack_pending allows.
func (t *turn) ackRoom() int {
	if limit := t.config.MaxAckPending; limit > 0 {
		return limit - t.unacked.len()
	}
	return math.MaxInt
}

// send passes a message to a client. It reports false if none takes it now.
func (t *turn) send(m *streams.Msg, deliveries, unread uint64) bool {
	b := t.reply[:t.addressLen]
	for _, n := range [...]uint64{deliveries, m.Seq, t.delivered.Consumer + 1} {
		b = append(strconv.AppendUint(b, n, 10), '.')
	}
	if m.Time != t.stampOf || t.stamp == nil { // the messages of one write share their time
		t.stamp, t.stampOf = append(strconv.AppendInt(t.stamp[:0], m.Time, 10), '.'), m.Time
	}
	t.reply = strconv.AppendUint(append(b, t.stamp...), unread, 10)
	out := pubsub.Pushed{Subject: m.Subject, Reply: t.reply, Header: m.Header, Payload: m.Payload}
	if t.config.HeadersOnly {
		size := strconv.AppendInt(make([]byte, 0, 20), int64(len(m.Payload)), 10)
		t.header = api.AppendHeader(append(t.header[:0], m.Header...), headerMsgSize, size)
		out.Header, out.Payload = t.header, nil
	}
	pace := t.pace
	if t.isPaced() {
		if pace = t.paceAfter(m, sizeOf(&out), deliveries > 1); pace.notBefore > t.now {
			t.pace.notBefore = pace.notBefore
			t.wakeBy(pace.notBefore)
			return false
		}
	}
	if deliveries == 1 {
		unread++
	}
	t.sending = delivery{count: deliveries, seq: m.Seq}
	if t.push != nil && !t.sendPushed(&out) || t.push == nil && !t.sendPulled(&out, unread) {
		return false
	}
	t.pace = pace
	t.delivered.Consumer++
	t.activity.deliveries++
	t.activity.lastDelivery = t.now
	return true
}

// sizeOf returns the size of a message as clients count it.
func sizeOf(m *pubsub.Pushed) int {
	return len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Payload)
}

// retryBusy schedules another attempt for a client with a backlog. The pause grows while nothing can be sent.
func (t *turn) retryBusy() {
	t.wakeBy(t.now.add(min(max(time.Duration(t.now-t.activity.lastDelivery)/4, time.Millisecond), 100*time.Millisecond)))
}

// pace is the state of the rate limit and of the replay with the original timing.
type pace struct {
	notBefore instant // the next message must wait until then
	paidUntil instant // when the sent bytes are used up at the rate limit

	replayUpTo uint64  // later messages arrive with their own timing
	sentAt     instant // when the previous message was due
	storedAt   int64   // when it was stored
}

func (t *turn) isPaced() bool {
	return t.config.RateLimit > 0 || t.delivered.Stream < t.pace.replayUpTo
}

// paceAfter returns the state after sending m. Its notBefore is the earliest time for that.
func (t *turn) paceAfter(m *streams.Msg, size int, again bool) pace {
	p := t.pace
	if rate := t.config.RateLimit; rate > 0 {
		cost := func(bytes int) time.Duration { return time.Duration(uint64(bytes) * 8e9 / rate) }
		burst := 1 << 20
		if limit := t.stream.Config().MaxMsgSize; limit > 0 {
			burst = min(int(limit), burst)
		}
		p.paidUntil = max(p.paidUntil, t.now).add(cost(size))
		p.notBefore = p.paidUntil.add(-cost(max(burst, size)))
	}
	if !again && m.Seq <= p.replayUpTo {
		const maxCatchUp = 2 * time.Millisecond // makes up for late timers, but not for a client that was away
		due := t.now
		if p.sentAt != 0 {
			due = p.sentAt.add(time.Duration(m.Time - p.storedAt))
		}
		p.notBefore, p.sentAt, p.storedAt = max(p.notBefore, due), max(due, t.now.add(-maxCatchUp)), m.Time
	}
	return p
}

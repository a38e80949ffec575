package consumer

import (
	"cmp"
	"slices"
	"time"

	"shoal/streams/api"
)

// scanPause returns the least time between two scans of n entries. It limits their share of the CPU when millions of
// messages are unacknowledged.
func scanPause(n int) time.Duration { return time.Duration(n/1024) * 500 * time.Microsecond }

// ackWait returns the time that a client has for the latest delivery of e.
func (t *turn) ackWait(e *entry) time.Duration {
	if n := len(t.config.Backoff); n > 0 {
		return t.config.Backoff[min(e.deliveries, uint32(n))-1]
	}
	return t.config.AckWait
}

func (t *turn) deadline(e *entry) instant {
	if t.config.AckPolicy == api.AckFlowControl {
		return never // the receiver notices a gap, and resets the consumer
	}
	return e.since.add(t.ackWait(e))
}

// await starts the wait for an acknowledgement.
func (t *turn) await(e *entry, since instant) {
	e.since, e.queued = since, false
	t.nextOverdue = min(t.nextOverdue, t.deadline(e))
	t.record(e, false)
}

// findOverdue queues the messages whose deadlines have passed, in the order of the deadlines.
func (t *turn) findOverdue() {
	if len(t.overdue) > 2*t.unacked.len() {
		t.forgetOverdue() // most of the queue is outdated
	}
	if t.now < t.nextOverdue || t.held != nil {
		return
	}
	var overdue []*entry
	next := never
	for e := range t.unacked.all() {
		switch at := t.deadline(e); {
		case e.queued:
		case at <= t.now:
			overdue = append(overdue, e)
		default:
			next = min(next, at)
		}
	}
	t.nextOverdue = max(next, t.now.add(scanPause(t.unacked.len())))
	slices.SortStableFunc(overdue, func(a, b *entry) int { return cmp.Compare(t.deadline(a), t.deadline(b)) })
	for _, e := range overdue {
		t.queueAgain(e)
	}
	if t.unacked.len() == 0 {
		t.unacked, t.overdue = entries{}, nil // frees the memory of an idle consumer
	}
}

// forgetOverdue empties the queue of redeliveries. findOverdue builds it again.
func (p *position) forgetOverdue() {
	for e := range p.unacked.all() {
		e.queued = false
	}
	p.overdue, p.nextOverdue = nil, 0
}

// queueAgain queues a message for redelivery, or gives up on it at max_deliver.
func (t *turn) queueAgain(e *entry) {
	if limit := t.config.MaxDeliver; limit <= 0 || int64(e.deliveries) < int64(limit) {
		e.queued, t.overdue = true, append(t.overdue, e.seq)
		return
	}
	t.adviseDelivery("MAX_DELIVERIES", "max_deliver", delivery{count: uint64(e.deliveries), seq: e.seq}, "")
	if e.deliveries == 1 && t.stream.Config().Retention == api.RetentionLimits {
		t.finish(&t.unacked, e) // neither a counter nor the retention depends on it
		return
	}
	t.record(e, true)
	t.exhausted.add(*e)
	t.unacked.remove(e)
}

// hasOverdue reports whether a message waits for its redelivery.
func (t *turn) hasOverdue() bool {
	return slices.ContainsFunc(t.overdue, func(seq uint64) bool { return t.queuedEntry(seq) != nil })
}

func (t *turn) queuedEntry(seq uint64) *entry {
	if e := t.unacked.find(seq); e != nil && e.queued {
		return e
	}
	return nil
}

// redeliver sends up to n overdue messages. It reports whether it got through all that it has read.
func (t *turn) redeliver(n int) bool {
	count, size := 0, 0
	for t.seqs = t.seqs[:0]; count < len(t.overdue) && len(t.seqs) < n && size < maxBatchBytes; count++ {
		if e := t.queuedEntry(t.overdue[count]); e != nil {
			t.seqs, size = append(t.seqs, e.seq), size+int(e.kiB)<<10
		}
	}
	unread := t.unread()
	if !t.checkRead(t.stream.ReadSeqs(&t.batch, t.seqs)) {
		return false
	}
	for msgs := t.batch.Msgs; count > 0; count, t.overdue = count-1, t.overdue[1:] {
		found := len(msgs) > 0 && msgs[0].Seq == t.overdue[0]
		switch e := t.queuedEntry(t.overdue[0]); {
		case e == nil:
		case !found:
			t.terminateRemoved(&t.unacked, e)
		case !t.send(&msgs[0], uint64(e.deliveries)+1, unread):
			return false
		default:
			if e.deliveries = max(e.deliveries, e.deliveries+1); e.deliveries == 2 {
				t.redelivered++
			}
			t.activity.redeliveries++
			t.await(e, t.now)
		}
		if found {
			msgs = msgs[1:]
		}
	}
	return true
}

func (t *turn) terminateRemoved(list *entries, e *entry) {
	if list == &t.unacked {
		t.activity.lastAck = t.now
		t.adviseDelivery("MSG_TERMINATED", "terminated", delivery{uint64(e.deliveries), e.seq, e.consumerSeq}, "Unacknowledged message was deleted")
	}
	t.finish(list, e)
	t.raiseFloor()
}

// dropRemoved finishes the unacknowledged messages that the stream no longer has.
func (t *turn) dropRemoved() {
	t.watchUnacked()
	if t.mayHaveLost = t.cursor.Lost() || t.mayHaveLost; !t.mayHaveLost {
		return
	}
	if t.now < t.nextLost {
		t.wakeBy(t.nextLost)
		return
	}
	t.nextLost = t.now.add(scanPause(t.unacked.len() + t.exhausted.len()))
	t.out.Flush()
	for _, list := range t.lists() {
		t.seqs = t.seqs[:0]
		for e := range list.all() {
			t.seqs = append(t.seqs, e.seq)
		}
		missing, err := t.stream.Missing(t.seqs)
		if !t.checkRead(err) {
			return
		}
		for _, seq := range missing {
			t.terminateRemoved(list, list.find(seq))
		}
	}
	t.mayHaveLost = false
}

package consumer

import (
	"bytes"
	"slices"
	"sync/atomic"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// maxHeld leaves room for one batch and its statuses. Further statuses are dropped.
const maxHeld = 4 * maxBatchMsgs

// heldBatch is output that begins with the last attempt that max_deliver permits for a message. It counts as
// delivered, but is sent only when the position is committed, so that no crash can cause a further attempt.
// Meanwhile the consumer begins no other batch, and no acknowledgement becomes overdue.
type heldBatch struct {
	messages []pubsub.Pushed
	seqs     []uint64
	retryAt  instant

	proposed, committed atomic.Bool // the engine's goroutine changes them too
}

// isLastAttempt reports whether the delivery with the given count must be committed first.
func (t *turn) isLastAttempt(deliveries uint64) bool {
	c := t.config
	return c.MaxDeliver > 0 && deliveries >= uint64(c.MaxDeliver) && c.AckPolicy != api.AckNone && t.stored && (!c.MemoryStorage || t.stream.Config().Replicas > 1)
}

// emitMessage sends or holds the delivery that [turn.send] has prepared. It reports false if no subscriber takes it.
func (t *turn) emitMessage(m *pubsub.Pushed) bool {
	if t.held == nil {
		if !t.isLastAttempt(t.sending.count) {
			return t.out.Push(m)
		}
		t.held = new(heldBatch)
	}
	t.held.seqs = append(t.held.seqs, t.sending.seq)
	t.held.add(m)
	return true
}

// emitStatus sends a status, or holds it if it would overtake a message to the same subject.
func (t *turn) emitStatus(m *pubsub.Pushed) bool {
	h := t.held
	if h == nil || !slices.ContainsFunc(h.messages, func(held pubsub.Pushed) bool { return held.To == m.To }) {
		return t.out.Push(m)
	}
	if len(h.messages) < maxHeld {
		h.add(m)
	}
	return true
}

func (h *heldBatch) add(m *pubsub.Pushed) {
	kept := *m
	kept.Reply, kept.Header, kept.Payload = bytes.Clone(m.Reply), bytes.Clone(m.Header), bytes.Clone(m.Payload)
	h.messages = append(h.messages, kept)
}

// commitHeld proposes the position for a held batch. It tries again after a failure, such as a full journal.
func (t *turn) commitHeld() {
	switch c, h := t.Consumer, t.held; {
	case h == nil || h.proposed.Load():
	case t.now < h.retryAt:
		t.wakeBy(h.retryAt)
	default:
		h.retryAt = t.now.add(retryInterval)
		h.proposed.Store(true)
		t.report(func(r streams.Result) {
			h.committed.Store(r.Err == nil)
			h.proposed.Store(r.Err == nil)
			c.Wake()
		})
	}
}

// releaseHeld sends the held batch if it is committed. The wait for its acknowledgements begins now.
func (t *turn) releaseHeld() {
	h := t.held
	if h == nil || !h.committed.Load() {
		return
	}
	t.held = nil
	for i := range h.messages {
		t.out.Push(&h.messages[i])
	}
	for _, seq := range h.seqs {
		if e := t.unacked.find(seq); e != nil {
			t.await(e, t.now)
		}
	}
}

// suspend stops further deliveries and waits for the commit of a held batch, which the next turn then sends.
func (c *Consumer) suspend() {
	c.commit(func(t *turn, done func(streams.Result)) {
		if t.started = false; t.held == nil {
			done(streams.Result{})
		} else {
			t.commitHeld()
			t.report(done)
		}
	})
}

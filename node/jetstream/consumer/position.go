package consumer

import (
	"cmp"
	"errors"
	"slices"

	"shoal/streams"
	"shoal/streams/api"
)

// position is how far a consumer has come.
type position struct {
	delivered, ackFloor streams.SeqPair
	lastPerSubjectUpTo  uint64
	passed              uint64 // the filters match no undelivered message up to here

	unacked     entries
	exhausted   entries  // have reached max_deliver; a late acknowledgement still counts
	redelivered int      // entries in both lists with more than one delivery
	overdue     []uint64 // the queue of redeliveries; may name entries that are no longer queued

	nextOverdue instant // no acknowledgement is overdue earlier
	mayHaveLost bool    // the stream may have removed a message in the lists
	nextLost    instant // the earliest time to look for such messages
}

// StartPosition returns the position of a new consumer.
func StartPosition(s *streams.Stream, config *api.ConsumerConfig) (p streams.Position, err error) {
	state := s.State()
	start := state.FirstSeq
	switch config.DeliverPolicy {
	case api.DeliverNew:
		start = state.LastSeq + 1
	case api.DeliverByStartSequence:
		start = config.OptStartSeq
	case api.DeliverByStartTime:
		if start, err = s.SeqAt(*config.OptStartTime); err == nil {
			if m, err := s.Next(start, config.Filters()...); err == nil {
				start = m.Seq
			}
		}
	case api.DeliverLastPerSubject:
		p.LastPerSubjectUpTo = state.LastSeq
	case api.DeliverLast:
		var m streams.Msg
		if m, err = s.Last(config.Filters()...); errors.Is(err, streams.ErrNoMessage) {
			err = nil
		}
		start = m.Seq
	}
	p.Delivered.Stream = max(start, state.FirstSeq, 1) - 1
	p.AckFloor = p.Delivered
	return p, err
}

func (p *position) load(from streams.Position, now instant) {
	const assumedKiB = 64
	*p = position{delivered: from.Delivered, ackFloor: from.AckFloor, lastPerSubjectUpTo: from.LastPerSubjectUpTo}
	for _, m := range from.Pending {
		list := &p.unacked
		if m.Exhausted {
			list = &p.exhausted
		}
		if m.Seq == 0 || m.Seq > p.delivered.Stream || list.find(m.Seq) != nil {
			continue // a snapshot may contain anything
		}
		list.add(entry{seq: m.Seq, consumerSeq: max(m.ConsumerSeq, 1), since: cmp.Or(instant(m.Time), now), deliveries: max(m.Deliveries, 1), kiB: assumedKiB})
		if p.mayHaveLost = true; m.Deliveries > 1 {
			p.redelivered++
		}
	}
}

func (p *position) export() streams.Position {
	to := streams.Position{Delivered: p.delivered, AckFloor: p.ackFloor, LastPerSubjectUpTo: p.lastPerSubjectUpTo}
	for _, list := range p.lists() {
		for e := range list.all() {
			to.Pending = append(to.Pending, e.export(list == &p.exhausted))
		}
	}
	slices.SortFunc(to.Pending, func(a, b streams.Pending) int { return cmp.Compare(a.Seq, b.Seq) })
	return to
}

func (e *entry) export(exhausted bool) streams.Pending {
	return streams.Pending{Seq: e.seq, ConsumerSeq: e.consumerSeq, Time: int64(e.since), Deliveries: e.deliveries, Exhausted: exhausted}
}

func (p *position) lists() [2]*entries { return [...]*entries{&p.unacked, &p.exhausted} }

// lastSeen returns the last sequence that was delivered or filtered out.
func (p *position) lastSeen() uint64 { return max(p.delivered.Stream, p.passed) }

// passFiltered notes that a consumer whose client waits has seen the whole stream, if that is so. The cursor does not
// wake it for other subjects.
func (t *turn) passFiltered() {
	if len(t.config.Filters()) == 0 || len(t.pull.waiting) == 0 && (t.push == nil || !t.push.bound) {
		return
	}
	t.out.Flush()
	if last := t.stream.State().LastSeq; t.unread() == 0 && t.rewind == 0 {
		t.passed = last
	}
}

// raiseFloor moves the floor to just below the first unacknowledged message.
func (p *position) raiseFloor() {
	if e := p.unacked.first(); e == nil {
		p.ackFloor = p.delivered
	} else if e.consumerSeq-1 > p.ackFloor.Consumer {
		p.ackFloor = streams.SeqPair{Consumer: e.consumerSeq - 1, Stream: e.seq - 1}
	}
}

// newCursor returns a cursor behind the given sequence.
func (c *Consumer) newCursor(config *api.ConsumerConfig, after uint64) (*streams.Cursor, error) {
	return c.stream.NewCursor(streams.CursorOptions{Filters: config.Filters(), Start: after + 1, LastPerSubjectUpTo: c.lastPerSubjectUpTo, Waker: c})
}

// watchUnacked makes the cursor notice the removal of unacknowledged messages, including those of the next read.
func (t *turn) watchUnacked() {
	if t.config.AckPolicy == api.AckNone {
		return
	}
	lowest := t.delivered.Stream + 1
	for _, list := range t.lists() {
		if e := list.first(); e != nil {
			lowest = min(lowest, e.seq)
		}
	}
	t.cursor.Watch(lowest)
}

// record notes a new or changed entry for the report.
func (t *turn) record(e *entry, exhausted bool) {
	t.progress.Sent, t.changed = append(t.progress.Sent, e.export(exhausted)), true
}

// finish removes an entry for good.
func (t *turn) finish(list *entries, e *entry) {
	if e.deliveries > 1 {
		t.redelivered--
	}
	t.progress.Acked, t.changed = append(t.progress.Acked, e.seq), true
	list.remove(e)
}

// report proposes the changes of this turn to the stream. When they are synced, it sends the confirmations and calls
// done, which may be nil. Even an acknowledgement that changes nothing waits, because it may repeat one that is not
// yet synced.
func (t *turn) report(done func(streams.Result)) {
	if len(t.confirmations) > 0 {
		c, confirmations, then := t.Consumer, t.confirmations, done
		c.unconfirmed.Add(int32(len(confirmations)))
		done = func(r streams.Result) {
			if c.unconfirmed.Add(-int32(len(confirmations))); r.Err == nil {
				c.account.host.Send(confirmations...)
			}
			if then != nil {
				then(r)
			}
		}
	}
	p := &t.progress
	if t.stored && (t.changed || done != nil) {
		p.Delivered, p.AckFloor = t.delivered, t.ackFloor
		t.stream.Progress(t.name, p, done)
		if t.stream.Config().Retention != api.RetentionLimits {
			t.account.host.Releasing(t.stream.Name())
		}
	} else if done != nil {
		t.out.Flush()
		done(streams.Result{})
	}
	*p, t.changed, t.confirmations = streams.Progress{Sent: p.Sent[:0], Acked: p.Acked[:0]}, false, nil
}

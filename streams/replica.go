package streams

import (
	"bytes"
	"slices"
	"time"

	"shoal/streams/api"
	"shoal/streams/state"
)

const (
	tickInterval       = 20 * time.Millisecond // least time between entries that only expire messages
	frugalTickInterval = 5 * time.Second       // replaces tickInterval on a full disk
	lastTickInterval   = 10 * time.Minute      // leaves the last pages of the journal to deletions
	maxSleep           = time.Minute           // bounds the delay of a schedule after a clock jump
	maxFirings         = 1024                  // in one round
)

// replica runs one state machine. Its goroutine works in rounds: it takes the queued proposals, commits them
// with one sync, applies them and reports the results. So a batch grows exactly while the disk is busy.
type replica struct {
	engine  *Engine
	storage api.Storage
	queue   *queue
	staging *staging
	machine machine
	store   *store // nil for memory streams, which commit at once
	stopped chan struct{}

	// Only the replica's goroutine uses the remaining fields. It is also the only writer of the state, so it
	// reads the state's timers and configurations without the lock.
	streams   map[uint64]*Stream
	clock     clock
	lastEntry time.Time
	inflight  []*draft // proposed and not yet reported, in log order
	deferred  *draft   // records that wait for room in the journal
	out       state.Output
	results   []Result
}

func newReplica(e *Engine, storage api.Storage) *replica {
	r := &replica{
		engine: e, storage: storage, queue: newQueue(e.opts.MaxQueued), staging: newStaging(&e.opts),
		stopped: make(chan struct{}), streams: map[uint64]*Stream{},
	}
	r.machine.state, r.deferred = state.New(nil), r.queue.newDraft()
	return r
}

func (r *replica) propose(s *Stream, class class, urgent bool, done func(Result), record func([]byte) []byte) {
	w := waiter{stream: s, class: class}
	if done != nil {
		w.extra = &extra{done: done}
	}
	if !r.queue.add(w, urgent, record) && done != nil {
		done(Result{Stream: s, Err: api.CodeUnavailable.Err()})
	}
}

// note passes a result that is already known through the queue.
func (r *replica) note(s *Stream, err *api.Error, done func(Result)) {
	if done != nil && !r.queue.add(waiter{stream: s, class: noEffect, extra: &extra{done: done, err: err}}, true, state.AppendNothing) {
		done(Result{Stream: s, Err: api.CodeUnavailable.Err()})
	}
}

func (r *replica) run() {
	defer close(r.stopped)
	timer := time.NewTimer(0)
	defer timer.Stop()
	var alarm time.Time // when the timer fires; zero if it is not set
	for last := false; !last; {
		select {
		case <-r.queue.ready:
		case <-r.queue.lazy.C:
		case <-r.staging.timer.C:
			r.staging.expire()
		case <-timer.C:
			alarm = time.Time{}
		}
		r.inflight, last = r.queue.take(r.inflight)
		if r.engine.Err() == nil {
			if err := r.round(); err != nil {
				r.engine.fail(err)
			}
		}
		for len(r.inflight) > 0 {
			r.report(nil, api.CodeUnavailable.Err())
		}
		if sleep := r.idleTime(); sleep != state.Never {
			if at := r.clock.at.Add(min(sleep, maxSleep)); alarm.IsZero() || at.Before(alarm.Add(-time.Millisecond)) {
				alarm = at
				timer.Reset(time.Until(at))
			}
		}
	}
}

// untilTick returns the time from the last clock reading until an entry must expire messages.
func (r *replica) untilTick() time.Duration {
	due, pause := r.machine.state.NextDue(), tickInterval
	if due == state.Never {
		return state.Never
	}
	if r.queue.frugal.Load() {
		if pause = frugalTickInterval; r.store.space.least >= freeing {
			pause = lastTickInterval
		}
	}
	return max(time.Duration(due-r.clock.now), r.lastEntry.Add(pause).Sub(r.clock.at))
}

// untilFiring is like untilTick, for schedules. They wait while the disk is full.
func (r *replica) untilFiring() time.Duration {
	if due := r.machine.state.NextSchedule(); due != state.Never && !r.queue.frugal.Load() {
		return time.Duration(due - r.clock.wall)
	}
	return state.Never
}

func (r *replica) idleTime() time.Duration {
	idle := min(r.untilTick(), r.untilFiring())
	if r.store != nil {
		idle = min(idle, r.store.idleTime())
	}
	return idle
}

// addRecord adds a record that the replica itself proposes to the round.
func (r *replica) addRecord(class class, record func([]byte) []byte) {
	if len(r.inflight) == 0 {
		r.inflight = append(r.inflight, r.queue.newDraft())
	}
	d := r.inflight[len(r.inflight)-1]
	d.entry = record(d.entry)
	d.add(waiter{class: class}, nil)
}

func (r *replica) round() error {
	r.clock.advance(r.engine.opts.Now())
	if r.untilTick() <= 0 {
		r.lastEntry = r.clock.at // also if the journal has no room
		r.addRecord(freeing, state.AppendNothing)
	}
	if r.untilFiring() <= 0 {
		for _, f := range r.machine.state.DueSchedules(r.clock.wall, maxFirings) {
			r.addRecord(growing, func(b []byte) []byte { return state.AppendFire(b, f) })
		}
	}
	if r.store != nil {
		r.engine.meter.setBusy(r.clock.at)
		defer r.engine.meter.setBusy(time.Time{})
		if err := r.store.prepare(); err != nil {
			return err
		}
	}

	entries, records := make([][]byte, 0, 8), 0
	for _, d := range r.inflight {
		if d.effect {
			state.Stamp(d.entry, r.clock.now, r.clock.jumped)
			r.clock.jumped, r.lastEntry = 0, r.clock.at
			// The state keeps the entry, so it gets a copy without spare capacity, and the buffer is reused.
			entries, records = append(entries, bytes.Clone(d.entry)), records+len(d.waiters)
		}
	}
	r.reportUnwritten()
	if r.store != nil {
		return r.store.commit(entries, records)
	}
	for _, entry := range entries {
		if err := r.apply(0, entry); err != nil {
			return err
		}
	}
	return nil
}

// apply applies a committed entry. It belongs to the first draft in flight, except during recovery.
func (r *replica) apply(index uint64, entry []byte) error {
	out := &r.out
	if err := r.machine.apply(index, entry, out); err != nil {
		return err
	}
	r.register(out.Changed, out.Accounts)
	if len(r.inflight) > 0 {
		if republish := r.engine.opts.OnRepublish; republish != nil && len(out.Republished) > 0 {
			list := make([]Republished, 0, len(out.Republished))
			for _, m := range out.Republished {
				if s := r.streams[m.Stream.ID]; s != nil {
					list = append(list, Republished{s, m.Msg, m.Prev})
				}
			}
			republish(list)
		}
		r.report(out.Results, nil)
	}
	for _, w := range out.Woken {
		w.Wake()
	}
	r.reportUnwritten()
	return nil
}

// register brings the handles and the catalog up to date.
func (r *replica) register(changed []*state.Stream, accounts []string) {
	catalog := r.engine.catalog
	for _, st := range changed {
		switch s := r.streams[st.ID]; {
		case st.IsDeleted():
			if s != nil {
				delete(r.streams, st.ID)
				catalog.remove(s)
			}
		case s == nil:
			s = &Stream{name: st.Config.Name, replica: r, state: st}
			s.configure(st.Config)
			r.streams[st.ID] = s
			catalog.add(s)
		default:
			s.configure(st.Config)
		}
	}
	catalog.copyUsage(r.storage, r.machine.state, accounts)
}

// reportUnwritten reports the leading drafts that need no entry.
func (r *replica) reportUnwritten() {
	for len(r.inflight) > 0 && !r.inflight[0].effect {
		r.report(nil, nil)
	}
}

// report finishes the first draft in flight. If it was not applied, results is nil and its waiters get err.
func (r *replica) report(results []state.Result, err *api.Error) {
	d := r.inflight[0]
	r.inflight = slices.Delete(r.inflight, 0, 1)
	var publisher *Publisher
	flush := func() {
		if len(r.results) > 0 {
			publisher.results(r.results)
			r.results = r.results[:0]
		}
	}
	var replyStart uint32
	for i := range d.waiters {
		w := &d.waiters[i]
		result := Result{Stream: w.stream, Err: err}
		if results != nil {
			from := &results[i]
			result.Err, result.Seq, result.Count, result.Value, result.Duplicate = from.Err, from.Seq, from.Count, from.Value, from.Duplicate
		}
		if x := w.extra; x != nil {
			if result.Err == nil {
				result.Err, result.Batch, result.Staged = x.err, x.batch, x.staged
			}
			if x.done != nil {
				flush()
				x.done(result)
			}
		}
		if w.publisher != nil {
			if w.publisher != publisher {
				flush()
				publisher = w.publisher
			}
			result.Reply, replyStart = d.replies[replyStart:w.replyEnd:w.replyEnd], w.replyEnd
			r.results = append(r.results, result)
		}
	}
	flush()
	r.queue.recycle(d)
}

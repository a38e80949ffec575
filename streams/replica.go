package streams

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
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

// Replica is this node's copy of a group of streams. While it leads, its goroutine works in rounds: it takes the queued
// proposals, commits them with one sync, applies them and reports the results. So a batch grows exactly while the
// disks are busy.
type Replica struct {
	engine   *Engine
	group    uint32
	storage  api.Storage
	log      *slog.Logger
	registry *registry
	queue    *queue
	staging  *staging
	store    *store  // nil for the local memory group, which commits at once
	member   *member // nil for the local groups

	archive     atomic.Pointer[archive] // nil while the state is not loaded
	transits    atomic.Pointer[[]Transit]
	busySince   atomic.Pointer[time.Time] // start of the work in progress
	crowded     atomic.Bool               // another replica has written much to the journal
	holdsTimers atomic.Bool
	lifetime    context.Context
	cancel      context.CancelFunc
	running     sync.WaitGroup

	// Only the replica's goroutine uses the remaining fields. It is also the only writer of the state, so it
	// reads the state's timers and configurations without the lock.
	machine   *machine
	streams   map[uint64]*Stream
	epoch     uint64 // number of the current leadership; 0 on a follower
	clock     clock
	timer     *time.Timer
	alarm     time.Time // when the timer fires; zero if it is not set
	lastEntry time.Time
	drafts    []*draft // of the round that is being prepared
	inflight  []*draft // proposed and not yet reported, in log order
	deferred  *draft   // records that wait for room in the journal
	out       state.Output
	results   []Result
}

func newReplica(e *Engine, group uint32, storage api.Storage) *Replica {
	r := &Replica{
		engine: e, group: group, storage: storage, log: e.opts.Log, registry: e.local,
		queue: newQueue(e.opts.MaxQueued), staging: newStaging(&e.opts),
		machine: &machine{state: state.New(nil)}, streams: map[uint64]*Stream{}, timer: time.NewTimer(0),
	}
	r.lifetime, r.cancel = context.WithCancel(context.Background())
	r.deferred = r.queue.newDraft()
	if group > FileGroup {
		r.log, r.registry = r.log.With("group", group), newRegistry()
	} else {
		r.epoch = 1
		r.queue.setEpoch(r.epoch)
	}
	return r
}

// Group returns the ID of the replica's group.
func (r *Replica) Group() uint32 { return r.group }

// Storage returns the kind of storage that the replica's streams count toward.
func (r *Replica) Storage() api.Storage { return r.storage }

// IsLeader reports whether the replica takes proposals. A new leader first applies all earlier entries.
func (r *Replica) IsLeader() bool { return r.queue.admits(nil) }

func (r *Replica) start() {
	if r.store != nil {
		r.store.isRecovering = false
	}
	if r.archive.Load() != nil {
		r.store.sealer.start()
	}
	if r.member == nil {
		r.running.Go(r.run)
		return
	}
	r.running.Go(r.member.run)
	r.running.Go(r.member.keepAlive)
	r.running.Go(r.member.healer.run)
}

func (r *Replica) requestStop() {
	r.cancel()
	r.queue.close()
}

// close waits for the goroutines after requestStop, and closes the files.
func (r *Replica) close() {
	r.running.Wait()
	r.timer.Stop()
	r.stopMachine()
}

func (r *Replica) stopMachine() {
	if r.machine.stop(); r.machine.archive != nil {
		r.store.sealer.stop()
		r.machine.archive.close()
	}
}

func (r *Replica) propose(s *Stream, class class, urgent bool, done func(Result), record func([]byte) []byte) {
	w := waiter{stream: s, class: class}
	if done != nil {
		w.extra = &extra{done: done}
	}
	if !r.queue.add(w, urgent, record) && done != nil {
		done(Result{Stream: s, Err: api.CodeUnavailable.Err()})
	}
}

// note passes a result that is already known through the queue.
func (r *Replica) note(s *Stream, err *api.Error, done func(Result)) {
	if done != nil && !r.queue.add(waiter{stream: s, class: noEffect, extra: &extra{done: done, err: err}}, true, state.AppendNothing) {
		done(Result{Stream: s, Err: api.CodeUnavailable.Err()})
	}
}

// run is the goroutine of a local replica. Each of its rounds ends before the next begins.
func (r *Replica) run() {
	for last := false; !last; {
		select {
		case <-r.queue.ready:
		case <-r.queue.lazy.C:
		case <-r.staging.timer.C:
			r.staging.expire()
		case <-r.timer.C:
			r.alarm = time.Time{}
		}
		r.drafts, last = r.queue.take(r.drafts)
		if r.engine.Err() == nil {
			r.busySince.Store(new(time.Now()))
			err := r.round()
			if err == nil && r.store != nil {
				err = r.store.awaitSealer()
			}
			if r.busySince.Store(nil); err != nil {
				r.engine.fail(err)
			}
		}
		r.abandon()
		r.setAlarm()
	}
}

// abandon tells the waiters of all taken drafts that the outcome is unknown.
func (r *Replica) abandon() {
	for r.launch(); len(r.inflight) > 0; {
		r.report(nil, api.CodeUnavailable.Err())
	}
}

// launch adds the round's drafts to those in flight.
func (r *Replica) launch() {
	r.inflight = append(r.inflight, r.drafts...)
	r.drafts = slices.Delete(r.drafts, 0, len(r.drafts))
}

// setAlarm sets the timer for the next round that no proposal causes.
func (r *Replica) setAlarm() {
	if sleep := r.idleTime(); sleep != state.Never {
		if at := r.clock.at.Add(min(sleep, maxSleep)); r.alarm.IsZero() || at.Before(r.alarm.Add(-time.Millisecond)) {
			r.alarm = at
			r.timer.Reset(time.Until(at))
		}
	}
}

// untilTick returns the time from the last clock reading until an entry must expire messages.
func (r *Replica) untilTick() time.Duration {
	due, pause := r.machine.state.NextDue(), tickInterval
	if due == state.Never || r.holdsTimers.Load() {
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
func (r *Replica) untilFiring() time.Duration {
	if due := r.machine.state.NextSchedule(); due != state.Never && !r.queue.frugal.Load() && !r.holdsTimers.Load() {
		return time.Duration(due - r.clock.wall)
	}
	return state.Never
}

func (r *Replica) idleTime() time.Duration {
	idle := min(r.untilTick(), r.untilFiring())
	if r.store != nil {
		idle = min(idle, r.store.idleTime())
	}
	return idle
}

// addRecord adds a record that the replica itself proposes to the round.
func (r *Replica) addRecord(class class, record func([]byte) []byte) {
	if len(r.drafts) == 0 {
		r.drafts = append(r.drafts, r.queue.newDraft())
	}
	d := r.drafts[len(r.drafts)-1]
	d.entry = record(d.entry)
	d.add(waiter{class: class}, nil)
}

func (r *Replica) round() error {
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
		if err := r.store.prepare(); err != nil {
			return err
		}
	}

	entries, records := make([][]byte, 0, 8), 0
	for _, d := range r.drafts {
		if d.effect {
			state.Stamp(d.entry, r.clock.now, r.clock.jumped)
			r.clock.jumped, r.lastEntry = 0, r.clock.at
			entries, records = append(entries, d.finish()), records+len(d.waiters)
		}
	}
	r.launch()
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

// apply applies a committed entry. It belongs to the first draft in flight, if there is one.
func (r *Replica) apply(index uint64, entry []byte) error {
	out := &r.out
	if err := r.machine.apply(index, entry, out); err != nil {
		return err
	}
	republished := r.republished() // first, because a freeze in the same entry removes the handle
	r.register(out.Changed, out.Accounts)
	if len(r.inflight) > 0 {
		if len(republished) > 0 {
			r.engine.opts.OnRepublish(republished)
		}
		r.report(out.Results, nil)
	}
	for _, w := range out.Woken {
		w.Wake()
	}
	r.reportUnwritten()
	return nil
}

// republished returns the messages of the applied entry that this replica has to republish.
func (r *Replica) republished() []Republished {
	if len(r.inflight) == 0 || r.engine.opts.OnRepublish == nil {
		return nil
	}
	list := make([]Republished, 0, len(r.out.Republished))
	for _, m := range r.out.Republished {
		if s := r.streams[m.Stream.ID]; s != nil {
			list = append(list, Republished{s, m.Msg, m.Prev})
		}
	}
	return list
}

// register brings the handles and the registry up to date.
func (r *Replica) register(changed []*state.Stream, accounts []string) {
	r.registry.copyUsage(r.storage, r.machine.state, accounts)
	r.copyTransits()
	for _, st := range changed {
		s := r.streams[st.ID]
		switch {
		case st.IsHidden() && s == nil:
			continue
		case st.IsHidden():
			r.removeHandle(s)
		case s == nil:
			s = r.addHandle(st)
		default:
			s.configure(st.Config)
		}
		r.engine.opts.OnChange(r, s)
	}
}

func (r *Replica) addHandle(st *state.Stream) *Stream {
	s := &Stream{name: st.Config.Name, replica: r, machine: r.machine, epoch: r.epoch, state: st}
	s.configure(st.Config)
	r.streams[st.ID] = s
	r.registry.add(s)
	return s
}

func (r *Replica) removeHandle(s *Stream) {
	delete(r.streams, s.state.ID)
	r.registry.remove(s)
}

// renewHandles gives each stream a handle of the current epoch.
func (r *Replica) renewHandles() {
	for _, st := range r.machine.state.Streams() {
		if !st.IsHidden() {
			r.addHandle(st)
		}
	}
}

// reportUnwritten reports the leading drafts that need no entry.
func (r *Replica) reportUnwritten() {
	for len(r.inflight) > 0 && !r.inflight[0].effect {
		r.report(nil, nil)
	}
}

// report finishes the first draft in flight. If it was not applied, results is nil and its waiters get err.
func (r *Replica) report(results []state.Result, err *api.Error) {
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

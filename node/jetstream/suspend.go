package jetstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/intake"
	"shoal/node/jetstream/suspension"
	"shoal/streams"
)

// yieldTimeout limits the wait for the start of the service, and that for other leaders.
const yieldTimeout = 15 * time.Second

var errTransfer = errors.New("a backup or restore of a stream is running; upgrade when it has finished")

// Suspend stops serving, and describes the service for [Service.Prepare] in a new process. Other nodes lead the
// replicated streams by then. The subscriptions stay, and their messages are held. The bulk of the memory streams goes
// to send beforehand, for [Service.AddMemory].
//
// The caller ends the suspension. With [suspension.ErrReleased], Run then closes the store and returns. With any other
// reason, the service goes on where it was. The results are nil if the service has stopped before.
func (s *Service) Suspend(ctx context.Context, send func(part []byte) error) (_ *suspension.Suspension, draft []byte, err error) {
	waiting, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	var u *suspension.Suspension
	ready := make(chan struct{})
	select {
	case s.suspensions <- func() {
		s.suspend(ctx, send, func(begun *suspension.Suspension, b []byte, failure error) {
			u, draft, err = begun, b, failure
			close(ready)
		})
	}:
		<-ready
		return u, draft, err
	case <-s.running.Done():
		return nil, nil, nil
	case <-waiting.Done():
		return nil, nil, errors.New("the streams still wait for the disk or for a peer; try again when /healthz succeeds")
	}
}

// suspend runs in Run until the suspension ends, so no account starts or stops meanwhile. It calls ready once.
func (s *Service) suspend(ctx context.Context, send func([]byte) error, ready func(*suspension.Suspension, []byte, error)) {
	s.isSuspended.Store(true)
	defer s.isSuspended.Store(false)
	for len(s.systemJobs) > 0 {
		(<-s.systemJobs)()
	}
	var copier *streams.Copier
	err := s.checkSuspension()
	if err == nil {
		copier, err = s.engine.CopyMemory(send)
	}
	if err == nil {
		err = s.mode.yield(ctx)
	}
	if err != nil {
		s.mode.resume()
		ready(nil, nil, err)
		return
	}
	intakes := make(map[string]*intake.Intake)
	for _, a := range s.accountList() {
		intakes[a.name] = a.intake
	}
	u := suspension.New(intakes)
	draft, err := s.detach(u, copier)
	if err != nil {
		u.End(cmp.Or(context.Cause(u), err))
		err = context.Cause(u)
	}
	if ready(u, draft, err); !await(s.running, u.Done()) && !u.GiveUp(ErrStopped) {
		u.End(suspension.ErrReleased) // the new process may have the messages
	}
	if context.Cause(u) == suspension.ErrReleased {
		s.Stop(ErrStopped)
		return
	}
	s.engine.Resume()
	for _, a := range s.accountList() {
		if a.api == nil {
			poll(s.running, a.lanes.isIdle) // a slow disk may have interrupted detach
			s.mode.startAccount(a)
		}
	}
	s.resume(nil)
}

// checkSuspension returns an error if there is work that another process cannot continue.
func (s *Service) checkSuspension() error {
	for _, a := range s.accountList() {
		if a.transfers.count() > 0 {
			return errTransfer
		}
		for _, st := range a.streamList() {
			if st.Config().IsRestoring() {
				return errTransfer
			}
			if nodes := s.mode.replicas(a, st.Name()); !st.isReplicated() && nodes != nil && nodes.Desired != nil {
				return fmt.Errorf("stream %s is moving to other servers; upgrade when it has arrived, or cancel the move", st.Name())
			}
		}
	}
	return nil
}

// detach answers the messages that have come before the suspension, and then detaches all streams.
func (s *Service) detach(ctx context.Context, copier *streams.Copier) (draft []byte, err error) {
	s.engine.HoldTimers(true)
	accounts, since := s.accountList(), time.Now()
	isIdle := func() bool { return !slices.ContainsFunc(accounts, (*account).isBusy) }
	if poll(ctx, isIdle); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := s.checkSuspension(); err != nil {
		return nil, err
	}
	state := suspension.State{
		Format: streams.Format, StoreDir: streamsDir(s.options().StoreDir), Requests: s.requests.export(), Since: since,
		Domain: s.options().Domain,
	}
	for _, a := range accounts {
		s.mode.suspendAccount(a)
		state.Accounts = append(state.Accounts, suspension.Account{Name: a.name, API: a.api.Interest(), Requests: a.requests.export()})
		a.api.Idle()
		a.api = nil
		for _, st := range a.streamList() {
			st.schedule(st.detach)
		}
	}
	if poll(ctx, isIdle); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for i, a := range accounts {
		for _, st := range a.detached.Range {
			state.Accounts[i].Streams = append(state.Accounts[i].Streams, *st.(*suspension.Stream))
		}
	}
	image, err := s.engine.Suspend(ctx, copier)
	if c := s.Cluster(); c != nil {
		state.Standing = c.Standing()
	}
	return state.Draft(image), err
}

// isBusy reports whether a request is under way. It looks twice, because requests move between the two queues.
func (a *account) isBusy() bool {
	return !(a.outbound.isIdle() && a.lanes.isIdle() && a.outbound.isIdle() && a.lanes.isIdle())
}

// poll reports whether a condition comes true before ctx ends.
func poll(ctx context.Context, isDone func() bool) bool {
	for !isDone() {
		if !await(ctx, time.After(time.Millisecond)) {
			return false
		}
	}
	return true
}

// detach ends the stream without a word to its clients, and leaves its subscriptions to a successor.
func (st *stream) detach() {
	st.shut()
	state := st.detachConsumers()
	streams.Wait(st.Barrier)
	state.Atomic, state.Fast = st.DetachBatches(), st.account.fast.Detach(st.Stream)
	st.listener().Idle()
	st.account.detached.Store(st.Name(), &state)
	st.account.removeStream(st)
}

// detachConsumers is stop, but the consumers can go on elsewhere. Mirrors and sources need only their stored positions.
func (st *stream) detachConsumers() suspension.Stream {
	state := suspension.Stream{Account: st.Account(), Interest: st.listener().Interest()}
	for _, c := range st.allConsumers() {
		st.consumers.remove(c)
		state.Consumers = append(state.Consumers, c.Detach())
	}
	st.stop(consumer.Shutdown)
	return state
}

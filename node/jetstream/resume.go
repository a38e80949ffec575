package jetstream

import (
	"errors"
	"slices"
	"time"

	"shoal/node/jetstream/intake"
	"shoal/node/jetstream/suspension"
	"shoal/streams/cluster"
)

// lockTimeout limits the wait for the old process to close the store.
const lockTimeout = time.Minute

// AddMemory takes a part of the memory streams that [Service.Suspend] has sent ahead. Prepare follows.
func (s *Service) AddMemory(part []byte) error { return s.memory.Add(part) }

// Prepare makes a service that does not run yet continue a suspended one. It subscribes, and holds the messages until
// Run has opened the store. The caller passes the messages of the old process to the result, or else calls Abandon.
func (s *Service) Prepare(draft []byte) (*suspension.Heir, error) {
	h, err := suspension.NewHeir(draft, &s.memory)
	if err == nil && s.options().FS == nil {
		err = h.CheckDir(streamsDir(s.options().StoreDir))
	}
	if err != nil {
		return nil, err
	}
	if h.Domain != s.options().Domain { // it is part of the subjects of acknowledgements
		return nil, errors.New("jetstream.domain: it cannot change in an upgrade; restart the server")
	}
	s.heir = h
	h.Subscribe(s.broker, s.log)
	s.requests.restore(h.Requests)
	s.refuseOthers()
	return h, nil
}

// Abandon undoes Prepare. It must not be called while Run runs.
func (s *Service) Abandon() {
	s.refuseIn(nil, "")
	s.dropHeir()
}

func (s *Service) dropHeir() {
	if s.heir != nil {
		s.heir.Close()
		s.heir = nil
	}
}

// openIntake takes over what the old process has left for the account, if anything.
func (a *account) openIntake() (err error) {
	s := a.service
	if s.heir == nil || s.heir.Intakes[a.name] == nil {
		a.intake, err = intake.Open(s.broker, a.name, s.log)
		return err
	}
	a.intake = s.heir.Intakes[a.name]
	delete(s.heir.Intakes, a.name)
	old := s.heir.Accounts[slices.IndexFunc(s.heir.Accounts, func(old suspension.Account) bool { return old.Name == a.name })]
	a.requests.restore(old.Requests)
	for _, st := range old.Streams {
		a.detached.Store(st.Interest.Name, &st)
	}
	return nil
}

// attach continues the work of a detached stream with the same name, if there is one. It precedes the first publish.
func (st *stream) attach() {
	if found, ok := st.account.detached.LoadAndDelete(st.Name()); ok {
		state := found.(*suspension.Stream)
		st.AttachBatches(state.Atomic)
		st.account.fast.Attach(st.Stream, state.Fast)
		st.consumers.detached = state.Consumers
	}
}

// resume works off the held messages. standing is nil unless they come from another process in a cluster.
func (s *Service) resume(standing *cluster.Standing) {
	s.mode.awaitStreams(standing)
	for _, a := range s.accountList() {
		for _, l := range a.intake.IdleListeners() { // their streams are gone
			l.Close()
		}
		a.detached.Clear()
		a.intake.Release()
	}
	s.mode.resume()
	s.engine.HoldTimers(false)
	for _, a := range s.accountList() {
		for _, st := range a.streamList() {
			st.schedule(st.resumeConsumers)
		}
	}
}

// resumeConsumers lets attached consumers deliver, once they have got the held acknowledgements.
func (st *stream) resumeConsumers() {
	if t := &st.consumers; t.isLoaded && t.detached != nil && !st.account.intake.IsHolding() {
		t.detached = nil
		for _, c := range st.allConsumers() {
			c.Resume()
		}
	}
}

// awaitStreams waits until the node serves the streams that it leads.
func (c *clustered) awaitStreams(standing *cluster.Standing) {
	if standing != nil {
		c.cluster.AwaitStanding(c.running, standing)
	}
	for _, a := range c.accountList() {
		for name := range a.detached.Range {
			c.changes.add(a.name, name.(string))
		}
	}
	await(c.running, c.changes.add("", ""))
	for _, a := range c.accountList() {
		for _, st := range a.streamList() {
			await(c.running, st.loaded)
		}
	}
}

func (c *clustered) resume() {
	c.leadership.with(func() { c.leadership.isYielding = false })
	c.cluster.Resume()
}

package jetstream

import "sync"

// subscriptions holds the subscriptions of a stream to its subjects.
type subscriptions struct {
	mu      sync.Mutex        // guards the rest; never taken in the intake
	sids    map[string]string // by subject
	stopped bool
}

// visibleSubjects returns the subjects of the stream, or none during its restore.
func (st *stream) visibleSubjects() []string {
	if config := st.Config(); !config.IsRestoring() {
		return config.Subjects
	}
	return nil
}

// listen subscribes to exactly the given subjects. It unsubscribes first, so that no message is stored twice.
func (st *stream) listen(list []string) {
	s := &st.subscriptions
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		list = nil
	}
	sids := make(map[string]string, len(list))
	for _, subject := range list {
		sids[subject] = s.sids[subject]
	}
	for subject, sid := range s.sids {
		if sids[subject] == "" {
			st.account.intake.unsubscribe(sid)
		}
	}
	for subject, sid := range sids {
		if sid == "" {
			sids[subject] = st.account.intake.subscribe(subject, "", st)
		}
	}
	s.sids = sids
}

// withdraw tells other servers to send no further publishes. Those that are on their way are still taken.
func (st *stream) withdraw() {
	s := &st.subscriptions
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sid := range s.sids {
		st.account.intake.local.Withdraw(sid)
	}
}

// stopListening ends all subscriptions for good. When it returns, the last publish is in the engine's queue.
func (st *stream) stopListening() {
	st.subscriptions.mu.Lock()
	st.subscriptions.stopped = true
	st.subscriptions.mu.Unlock()
	st.listen(nil)
}

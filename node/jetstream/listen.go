package jetstream

import (
	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/intake"
	"shoal/wire"
)

// listenToAPI takes requests and acknowledgements from now on.
func (a *account) listenToAPI() {
	a.api = a.intake.Listener(intake.API)
	a.api.Serve(func(op *wire.Op) {
		if !a.takeForConsumer(op) {
			a.takeRequest(op)
		}
	})
	a.api.Subscribe([]string{consumer.AckPrefix + ">", consumer.FlowPrefix + ">", apiPrefix + ">"}, a.service.mode.queue())
}

// listener returns the subscriptions of the stream. The first call takes over those that have waited for it.
func (st *stream) listener() *intake.Listener {
	st.listening.Do(func() {
		st.subscriptions = st.account.intake.Listener(st.Name())
		st.subscriptions.Serve(st.publish)
	})
	return st.subscriptions
}

// visibleSubjects returns the subjects of the stream, or none during its restore.
func (st *stream) visibleSubjects() []string {
	if config := st.Config(); !config.IsRestoring() {
		return config.Subjects
	}
	return nil
}

// listen subscribes to exactly the given subjects.
func (st *stream) listen(subjects []string) {
	st.listener().Subscribe(subjects, "")
	st.listener().Settle()
}

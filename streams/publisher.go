package streams

import (
	"bytes"

	"shoal/streams/api"
	"shoal/streams/state"
)

// Publisher stores messages in any of the engine's streams and gets their results in batches.
type Publisher struct {
	engine  *Engine
	results func([]Result)
}

// NewPublisher returns a publisher. The slice passed to results, and the replies in it, are valid only during
// the call.
func (e *Engine) NewPublisher(results func([]Result)) *Publisher { return &Publisher{e, results} }

// Add queues a copy of m. It fails only if the queue is full (10167) or the engine has stopped (10008).
// Otherwise a Result follows, unless m has no Reply.
func (p *Publisher) Add(s *Stream, m *Pub) *api.Error {
	w := waiter{stream: s}
	if len(m.Reply) > 0 {
		w.publisher = p
	}
	// The transform runs before the log because its result may be random.
	if t := s.settings.Load().transform; t != nil && (m.Seq == 0 || s.Config().Mirror != nil) {
		if subject, ok := t.Apply(string(m.Subject)); ok {
			mapped := *m
			mapped.Subject, m = []byte(subject), &mapped
		}
	}
	var due int64
	if len(m.Header) > 0 {
		if bytes.Contains(m.Header, []byte(api.HeaderSchedule)) {
			due = state.FirstDue(m.Header, unixNano(p.engine.opts.Now()))
		}
		if id := api.Header(m.Header, api.HeaderBatchID); id != nil && !m.Copy {
			return s.replica.staging.add(w, string(id), m, due)
		}
	}
	return s.replica.queue.publish(w, m.Reply, func(b []byte) []byte { return state.AppendPublish(b, s.state.ID, m, due) })
}

// Flush starts to write the added messages. Call it after the last Add of a burst, so that they share a sync.
func (p *Publisher) Flush() {
	for _, r := range p.engine.Replicas() {
		r.queue.flush()
	}
}

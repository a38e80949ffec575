package jetstream

import (
	"slices"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/subjects"
)

// republishing caches the compiled transform of a configuration.
type republishing struct {
	config    *api.Republish
	transform *subjects.Transform
}

// republish publishes a stored message again. prev is the sequence of the previous message on its subject. It runs
// in a goroutine of the engine.
func (s *Service) republish(stored *streams.Stream, m streams.Msg, prev uint64) {
	a, config := s.account(stored.Account()), stored.Config().Republish
	if a == nil || config == nil {
		return
	}
	st := a.stream(stored.Name())
	if st == nil {
		return // it is being restored
	}
	r := st.republishing.Load()
	if r == nil || r.config != config {
		r = &republishing{config: config}
		r.transform, _ = api.SubjectTransform{Src: config.Src, Dest: config.Dest}.Compile() // validated
		st.republishing.Store(r)
	}
	if r.transform == nil {
		return
	}
	subject, ok := r.transform.Apply(m.Subject)
	// Validation cannot see a cycle through a computed token.
	if !ok || slices.ContainsFunc(st.Config().Subjects, func(own string) bool { return subjects.Match(own, subject) }) {
		return
	}
	out := pubsub.Message{Subject: subject, Header: appendNumberHeader(originHeader(st.Name(), &m), headerLastSeq, prev), Payload: m.Payload}
	if config.HeadersOnly {
		out.Header, out.Payload = appendNumberHeader(out.Header, headerMsgSize, uint64(len(m.Payload))), nil
	}
	s.send(a.acks, out)
}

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

// republish publishes the messages of one write again. It runs in a goroutine of the engine.
func (s *Service) republish(list []streams.Republished) {
	batches := make(map[*account][]pubsub.Message)
	for i := range list {
		stored := list[i].Stream
		a := s.account(stored.Account())
		if a == nil {
			continue
		}
		if st := a.stream(stored.Name()); st != nil { // nil during a restore
			batches[a] = st.appendRepublished(batches[a], &list[i].Msg, list[i].Prev)
		}
	}
	for a, batch := range batches {
		s.send(a.acks, batch...)
	}
}

func (st *stream) appendRepublished(batch []pubsub.Message, m *streams.Msg, prev uint64) []pubsub.Message {
	config := st.Config().Republish
	if config == nil {
		return batch
	}
	r := st.republishing.Load()
	if r == nil || r.config != config {
		r = &republishing{config: config}
		r.transform, _ = api.SubjectTransform{Src: config.Src, Dest: config.Dest}.Compile() // validated
		st.republishing.Store(r)
	}
	if r.transform == nil {
		return batch
	}
	subject, ok := r.transform.Apply(m.Subject)
	// Validation cannot see a cycle through a computed token.
	if !ok || slices.ContainsFunc(st.Config().Subjects, func(own string) bool { return subjects.Match(own, subject) }) {
		return batch
	}
	out := pubsub.Message{Subject: subject, Header: appendNumberHeader(originHeader(st.Name(), m), headerLastSeq, prev), Payload: m.Payload}
	if config.HeadersOnly {
		out.Header, out.Payload = appendNumberHeader(out.Header, headerMsgSize, uint64(len(m.Payload))), nil
	}
	return append(batch, out)
}

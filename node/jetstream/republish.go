package jetstream

import (
	"slices"
	"strconv"
	"sync/atomic"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/subjects"
)

// A message that is republished more than once counts its hops in a header, which ends a cycle of streams.
// Validation cannot find all cycles, because they may lead through mappings, sources and other accounts.
const (
	headerHops = "Shoal-Republish-Hops"
	maxHops    = 8
)

// republishing caches the compiled transform of a configuration.
type republishing struct {
	config    *api.Republish
	transform *subjects.Transform
	warned    atomic.Bool // of a cycle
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
	if api.Header(m.Header, headerStream) != nil {
		hops, _ := strconv.ParseUint(string(api.Header(m.Header, headerHops)), 10, 64) // missing after the first hop
		if hops >= maxHops {
			if !r.warned.Swap(true) {
				st.account.service.log.Warn("A message is not republished again; check the republish settings of the streams for a cycle",
					"account", st.account.name, "stream", st.Name(), "hops", hops)
			}
			return batch
		}
		out.Header = appendNumberHeader(appendHeadersExcept(nil, out.Header, headerHops), headerHops, max(hops, 1)+1)
	}
	if config.HeadersOnly {
		out.Header, out.Payload = appendNumberHeader(out.Header, headerMsgSize, uint64(len(m.Payload))), nil
	}
	return append(batch, out)
}

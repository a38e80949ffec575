package streams

import (
	"cmp"
	"sync/atomic"
	"time"

	"shoal/streams/api"
	"shoal/streams/state"
	"shoal/subjects"
)

// Stream is the handle of a stream. After the stream's deletion it reads as empty and refuses proposals, even if
// a new stream has the same name.
//
// A replica replaces its handles when it gains or loses the lead, so no proposal of one leadership slips into the next.
type Stream struct {
	name     string
	replica  *Replica
	machine  *machine
	epoch    uint64        // of the leadership that the handle belongs to; 0 on a follower
	state    *state.Stream // only ID, Account and Created may be read without the machine's lock
	settings atomic.Pointer[settings]
}

type settings struct {
	config    *api.StreamConfig
	transform *subjects.Transform
}

func (s *Stream) configure(config *api.StreamConfig) {
	next := &settings{config: config}
	if t := config.SubjectTransform; t != nil && t.Dest != "" {
		next.transform, _ = subjects.NewTransform(cmp.Or(t.Src, ">"), t.Dest) // the proposer has validated it
	}
	s.settings.Store(next)
}

// Name returns the stream's name.
func (s *Stream) Name() string { return s.name }

// Account returns the name of the stream's account.
func (s *Stream) Account() string { return s.state.Account }

// Replica returns the replica that holds the stream.
func (s *Stream) Replica() *Replica { return s.replica }

// IsLeader reports whether the handle takes proposals.
func (s *Stream) IsLeader() bool { return s.replica.queue.admits(s) }

// Config returns the current configuration, which must not be modified.
func (s *Stream) Config() *api.StreamConfig { return s.settings.Load().config }

// Created returns the time of the stream's creation.
func (s *Stream) Created() time.Time { return time.Unix(0, s.state.Created).UTC() }

func (s *Stream) propose(class class, done func(Result), record func(b []byte, id uint64) []byte) {
	s.replica.propose(s, class, true, done, func(b []byte) []byte { return record(b, s.state.ID) })
}

// Update replaces the configuration with a validated one that has the same name and storage.
func (s *Stream) Update(config *api.StreamConfig, done func(Result)) {
	raw, err := encodeConfig(config)
	if err != nil || config.Name != s.name || config.Storage != s.replica.storage {
		s.replica.note(s, api.CodeBadRequest.Err(), done)
		return
	}
	s.propose(freeing, done, func(b []byte, id uint64) []byte { return state.AppendUpdate(b, id, raw) })
}

// Delete deletes the stream and its consumers.
func (s *Stream) Delete(done func(Result)) { s.propose(freeing, done, state.AppendDelete) }

// Purge removes the messages that match filter and are below seq, except the newest keep. Zero values do not
// restrict the purge.
func (s *Stream) Purge(filter string, seq, keep uint64, done func(Result)) {
	s.propose(freeing, done, func(b []byte, id uint64) []byte { return state.AppendPurge(b, id, filter, seq, keep) })
}

// DeleteMsg removes a message. With erase, its sealed file is soon rewritten without it.
func (s *Stream) DeleteMsg(seq uint64, erase bool, done func(Result)) {
	s.propose(ordinary, done, func(b []byte, id uint64) []byte { return state.AppendDeleteMsg(b, id, seq, erase) })
}

// Barrier calls done after the results of all earlier proposals for the stream. It writes nothing.
func (s *Stream) Barrier(done func(Result)) { s.replica.note(s, nil, done) }

// SkipTo moves the last sequence forward.
func (s *Stream) SkipTo(lastSeq uint64, done func(Result)) {
	s.propose(growing, done, func(b []byte, id uint64) []byte { return state.AppendSkipTo(b, id, lastSeq) })
}

// SetOrigin sets the position of an origin (see [Pub]), or forgets it if seq is 0. A restart forgets the origins
// whose names begin with "~".
func (s *Stream) SetOrigin(name string, seq uint64, done func(Result)) {
	s.propose(ordinary, done, func(b []byte, id uint64) []byte { return state.AppendSetOrigin(b, id, name, seq) })
}

// PutConsumer stores a new consumer, or only the configuration of an existing one. A restart deletes the
// consumers with memory storage.
func (s *Stream) PutConsumer(name string, config *api.ConsumerConfig, created time.Time, p Position, done func(Result)) {
	raw, err := encodeConfig(config)
	if err != nil {
		s.replica.note(s, err, done)
		return
	}
	s.propose(ordinary, done, func(b []byte, id uint64) []byte {
		return state.AppendPutConsumer(b, id, name, raw, unixNano(created), p)
	})
}

// DeleteConsumer deletes a consumer.
func (s *Stream) DeleteConsumer(name string, done func(Result)) {
	s.propose(freeing, done, func(b []byte, id uint64) []byte { return state.AppendDeleteConsumer(b, id, name) })
}

// Progress changes a consumer's position. Without done, the change waits up to 10 ms to share a sync, unless it
// can remove messages. If the journal has no room, done gets an error, and the change is written later.
func (s *Stream) Progress(name string, p *Progress, done func(Result)) {
	urgent := done != nil || s.Config().Retention != api.RetentionLimits && !s.replica.queue.frugal.Load()
	s.replica.propose(s, deferrable, urgent, done, func(b []byte) []byte { return state.AppendProgress(b, s.state.ID, name, p) })
}

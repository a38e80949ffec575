package streams

import (
	"time"

	"shoal/streams/api"
	"shoal/streams/state"
)

func query[T any](s *Stream, f func() (T, error)) (v T, err error) {
	err = s.machine.query(func() error { v, err = f(); return err })
	return v, err
}

func locked[T any](s *Stream, f func() T) (v T) {
	s.machine.with(func() { v = f() })
	return v
}

// State returns the stream's summary, without the number of consumers.
func (s *Stream) State() api.StreamState { return locked(s, s.state.State) }

// Consumers returns the stored consumers, sorted by name.
func (s *Stream) Consumers() []Consumer { return locked(s, s.state.CopyConsumers)() }

// ConsumerCount returns the number of stored consumers that are not direct.
func (s *Stream) ConsumerCount() int { return locked(s, s.state.ConsumerCount) }

// Origin returns the position of the named origin, or 0. See [Pub].
func (s *Stream) Origin(name string) uint64 {
	return locked(s, func() uint64 { return s.state.Origin(name) })
}

// Origins returns the sorted names of the origins that have a position.
func (s *Stream) Origins() []string { return locked(s, s.state.Origins) }

// Subjects returns the number of messages of each subject that matches the filter.
func (s *Stream) Subjects(filter string) map[string]uint64 {
	return locked(s, func() map[string]uint64 { return s.state.Subjects(filter) })
}

// Deleted returns up to limit sequences after the first message that have no message.
func (s *Stream) Deleted(limit int) ([]uint64, error) {
	return query(s, func() ([]uint64, error) { return s.state.Deleted(limit) })
}

// Missing returns the listed sequences that have no message.
func (s *Stream) Missing(seqs []uint64) ([]uint64, error) {
	return query(s, func() ([]uint64, error) { return s.state.Missing(seqs) })
}

// SeqAt returns the sequence of the first message stored at or after t, or the next sequence if there is none.
func (s *Stream) SeqAt(t time.Time) (uint64, error) {
	return query(s, func() (uint64, error) { return s.state.SeqAt(unixNano(t)) })
}

// Count returns the number of matching messages from the sequence from on. Here and in all other reads, an
// empty filter or list of filters matches all subjects.
func (s *Stream) Count(filters []string, from uint64) (uint64, error) {
	return query(s, func() (uint64, error) { return s.state.Count(filters, from) })
}

// LastSeqs returns, in ascending order, the last sequence of each matching subject. Unless upTo is 0, it
// ignores later messages.
func (s *Stream) LastSeqs(filters []string, upTo uint64) ([]uint64, error) {
	return query(s, func() ([]uint64, error) { return s.state.LastSeqs(filters, upTo) })
}

// Read replaces the contents of b with matching messages, starting at from. A limit of 0 means none. maxBytes
// counts headers and payloads, and does not apply to the first message.
func (s *Stream) Read(b *Batch, filters []string, from uint64, maxMsgs, maxBytes int) error {
	return s.machine.read(b, func() error { return s.state.Read(b, filters, from, maxMsgs, maxBytes) })
}

// ReadSeqs replaces the contents of b with the listed messages that exist.
func (s *Stream) ReadSeqs(b *Batch, seqs []uint64) error {
	return s.machine.read(b, func() error { return s.state.ReadSeqs(b, seqs...) })
}

func only(b *Batch, err error) (Msg, error) {
	if err != nil {
		return Msg{}, err
	}
	if len(b.Msgs) == 0 {
		return Msg{}, ErrNoMessage
	}
	return b.Msgs[0], nil
}

// Get returns the message with the sequence seq, or [ErrNoMessage].
func (s *Stream) Get(seq uint64) (Msg, error) {
	b := new(Batch)
	return only(b, s.ReadSeqs(b, []uint64{seq}))
}

// Next returns the first matching message from the sequence from on, or [ErrNoMessage].
func (s *Stream) Next(from uint64, filters ...string) (Msg, error) {
	b := new(Batch)
	return only(b, s.Read(b, filters, from, 1, 0))
}

// Last returns the last matching message, or [ErrNoMessage].
func (s *Stream) Last(filters ...string) (Msg, error) {
	b := new(Batch)
	return only(b, s.machine.read(b, func() error { return s.state.ReadSeqs(b, s.state.LastSeq(filters...)) }))
}

// Cursor reads the matching messages of a stream in order, and knows how many are left. It exists only in memory.
type Cursor struct {
	stream *Stream
	state  *state.Cursor
}

// NewCursor returns a cursor, which the caller must close.
func (s *Stream) NewCursor(o CursorOptions) (*Cursor, error) {
	c, err := query(s, func() (*state.Cursor, error) { return s.state.NewCursor(o) })
	if err != nil {
		return nil, err
	}
	return &Cursor{s, c}, nil
}

// Read replaces the contents of b with the next messages, moves past them, and returns how many are left. The
// limits are those of [Stream.Read]. The cursor stops before a damaged message, and the next Read fails.
func (c *Cursor) Read(b *Batch, maxMsgs, maxBytes int) (pending uint64, err error) {
	var found []Msg
	err = c.stream.machine.read(b, func() error {
		err := c.state.Read(b, maxMsgs, maxBytes)
		if pending = c.state.Pending(); err == nil {
			found = b.Msgs
		}
		return err
	})
	if unread := found[len(b.Msgs):]; len(unread) > 0 {
		pending += uint64(len(unread))
		if seekErr := c.Seek(unread[0].Seq); len(b.Msgs) > 0 {
			err = seekErr
		}
	}
	return pending, err
}

// Seek sets the next sequence to read. It is cheap over short distances.
func (c *Cursor) Seek(seq uint64) error {
	return c.stream.machine.query(func() error { return c.state.Seek(seq) })
}

// Pending returns the number of unread messages.
func (c *Cursor) Pending() uint64 { return locked(c.stream, c.state.Pending) }

// Watch sets the lowest sequence that Lost reports on, or 0 for none. It takes no lock.
func (c *Cursor) Watch(seq uint64) { c.state.Watch(seq) }

// Lost reports whether, since the last call, a watched message that was already read may have been removed by
// anything but an acknowledgement. It takes no lock.
func (c *Cursor) Lost() bool { return c.state.Lost() }

// Close releases the cursor. A wake that is already under way may still arrive.
func (c *Cursor) Close() { c.stream.machine.with(c.state.Close) }

package state

import (
	"cmp"
	"maps"
	"slices"

	"shoal/streams/api"
)

// maxSeq is the highest sequence that a request can move a stream to. It leaves room to count on.
const maxSeq = 1 << 63

// Stream is a stream with the positions of its consumers. The exported fields are read-only.
type Stream struct {
	ID      uint64
	Account string
	Created int64
	Config  *api.StreamConfig // replaced by an update, never modified

	rawConfig string
	msgs      uint64
	bytes     uint64 // as limits count them; see cost
	last      uint64
	lastTime  int64
	chunks    []*chunk // in sequence order; each has a live message
	subjects  subjectTable
	ids       msgIDs
	origins   map[string]*uint64
	consumers map[string]*consumer

	// No message that max_age applies to is below ageSeq or older than ageTime. If ageTime is 0, there is none.
	ageSeq    uint64
	ageTime   int64
	ttls      timers              // by sequence
	firings   timers              // by sequence
	schedules map[uint64]schedule // by sequence

	transit transit
	clock   *clock // nil if that of the state applies

	state    *State
	usage    [2]*Usage          // of the account and in total
	interest matcher[*consumer] // filled only with interest retention
	cursors  matcher[*Cursor]
	export   *Export
	touched  bool
	deleted  bool
}

// touch makes Apply refresh the stream's timers at the end of the entry.
func (st *Stream) touch() {
	if !st.touched {
		st.touched = true
		st.state.touched = append(st.state.touched, st)
	}
}

func (s *State) addStream(id uint64, account, config string, created int64) *Stream {
	st := &Stream{
		ID: id, Account: account, Created: created, Config: new(api.StreamConfig),
		state: s, usage: [2]*Usage{s.account(account), s.total},
		origins: map[string]*uint64{}, consumers: map[string]*consumer{}, schedules: map[uint64]schedule{},
	}
	if account == "" {
		st.usage[0] = &Usage{Limit: -1} // counts only toward the total
	}
	st.setConfig(config)
	for _, u := range st.usage {
		u.Streams++
	}
	s.streams[id] = st
	return st
}

func (st *Stream) reserved() uint64 { return uint64(max(st.Config.MaxBytes, 0)) }

func (st *Stream) setConfig(raw string) {
	before := st.reserved()
	st.Config, st.rawConfig = parseConfig[api.StreamConfig](raw), raw
	for _, u := range st.usage {
		u.Reserved += st.reserved() - before
	}
}

// addBytes changes the stream's size. A negated n subtracts.
func (st *Stream) addBytes(n uint64) {
	st.bytes += n
	st.usage[0].Bytes += n
	st.usage[1].Bytes += n
}

// create does not check the name: names are unique across replicas, so that is up to the proposer. It only
// refuses to put an empty stream in the place of one that a move hides.
func (s *State) create(account, config string, created int64) Result {
	if len(s.hidden) > 0 && (identity{account, parseConfig[api.StreamConfig](config).Name, created}).in(s.hidden) != nil {
		return refuse(api.CodeUnavailable)
	}
	s.lastStream++
	st := s.addStream(s.lastStream, account, config, cmp.Or(created, s.now))
	if first := st.Config.FirstSeq; first > 0 {
		st.skipTo(first - 1)
	}
	st.indexHistory()
	st.touch()
	s.out.Changed = append(s.out.Changed, st)
	return Result{Seq: st.ID}
}

func (st *Stream) update(config string) Result {
	old := st.Config
	st.setConfig(config)
	if st.Config.MaxMsgsPerSubject != old.MaxMsgsPerSubject {
		st.trimSubjects()
		st.indexHistory()
	}
	if st.Config.Retention != old.Retention {
		st.indexInterest()
		st.dropUnwanted(nil, 0, st.last)
	}
	st.trim()
	st.expire()
	st.state.out.Changed = append(st.state.out.Changed, st)
	return Result{}
}

func (st *Stream) delete() Result {
	st.clear()
	st.wakeAll()
	st.deleted, st.consumers, st.interest, st.ids = true, nil, matcher[*consumer]{}, msgIDs{}
	for _, u := range st.usage {
		u.Streams--
		u.Reserved -= st.reserved()
	}
	delete(st.state.streams, st.ID)
	delete(st.state.hidden, st.ID)
	st.state.out.Changed = append(st.state.out.Changed, st)
	return Result{}
}

func (st *Stream) skipTo(last uint64) { st.last = max(st.last, min(last, maxSeq)) }

// first returns the lowest live sequence, or the next sequence if the stream is empty.
func (st *Stream) first() uint64 {
	if len(st.chunks) == 0 {
		return st.last + 1
	}
	return st.chunks[0].first
}

// cost returns the bytes that a message counts toward limits. The overheads equal those of nats-server,
// because users have sized max_bytes by them.
func (st *Stream) cost(subject, header, data int) uint64 {
	switch n := uint64(subject + data); {
	case st.Config.Storage == api.StorageMemory:
		return n + 16
	case header > 0:
		return n + 34
	default:
		return n + 30
	}
}

// Origin returns the position of the named origin, or 0.
func (st *Stream) Origin(name string) uint64 {
	if p := st.origins[name]; p != nil {
		return *p
	}
	return 0
}

// Origins returns the sorted names of all origins.
func (st *Stream) Origins() []string { return slices.Sorted(maps.Keys(st.origins)) }

func (st *Stream) setOrigin(name []byte, seq uint64) {
	switch p := st.origins[string(name)]; {
	case seq == 0:
		delete(st.origins, string(name))
	case p == nil:
		st.origins[string(name)] = new(seq)
	default:
		*p = seq
	}
}

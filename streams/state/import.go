package state

import (
	"fmt"
	"math"

	"shoal/streams/api"
)

// A piece consists of a header, items, an optional summary, and messages. These are the kinds of items.
const (
	itemEnd        = iota
	itemRemoved    // whether to erase, and sequences
	itemFiring     // the sequence of a schedule and its next time
	itemID         // a message ID
	itemConsumer   // a consumer without its pending messages
	itemPending    // further pending messages of a consumer
	itemNoConsumer // the name of a deleted consumer
	itemFirst      // the sequences of the first message and of the first message ID
)

// maxImportedSeq leaves room for a stream that has counted on from maxSeq.
const maxImportedSeq = maxSeq + maxSeq/4

// piece is a decoded Piece. Any piece that decodes can be applied to any state.
type piece struct {
	identity
	move, index uint64
	rawConfig   string
	config      *api.StreamConfig // nil if it has not changed
	jumped      int64
	items       []func(*Stream)
	summary     *summary
	messages    decoder
	first       uint64 // sequence of the first message, or 0
}

// summary holds the fields that complete a copy.
type summary struct {
	last, msgs, bytes, ageSeq uint64
	ageTime, lastTime         int64
	lastID                    string
	clock                     clock
	origins                   map[string]*uint64
}

// CheckPiece returns an error unless b may be passed to [AppendImport] for a state with the given storage.
func CheckPiece(b []byte, storage api.Storage) (err error) {
	defer catch(&err)
	p := parsePiece(b)
	require(p.config == nil || p.config.Storage == storage, "stream with another storage")
	return nil
}

func parsePiece(b []byte) *piece {
	d := &decoder{b: b}
	if v := d.uint(); v != version {
		must(fmt.Errorf("%w %d of a moving stream", ErrVersion, v))
	}
	p := &piece{identity: identity{d.string(), d.string(), d.int()}, move: d.uint(), index: d.uint()}
	if d.bool() {
		p.rawConfig = d.string()
		p.config = parseConfig[api.StreamConfig](p.rawConfig)
		require(p.config.Name == p.name, "configuration of another stream")
	}
	require(p.config != nil || p.index > 0, "first piece without a configuration")
	p.jumped = d.int()
	for kind := d.uint(); kind != itemEnd; kind = d.uint() {
		p.items = append(p.items, d.item(kind))
	}
	if d.bool() {
		p.summary = &summary{d.uint(), d.uint(), d.uint(), d.uint(), d.int(), d.int(), d.string(), clock{d.time(), d.jumps()}, d.origins()}
		require(p.summary.last <= maxImportedSeq && p.summary.clock.now < maxTime+(Never-maxTime)/4, "invalid summary")
	}
	p.messages = *d
	p.eachMessage(func(m *message, _ int64) {
		if require(m.hasValidSubject(), "invalid subject"); p.first == 0 {
			p.first = m.seq
		}
	})
	return p
}

// eachMessage decodes the messages, each with the time at which its TTL ends.
func (p *piece) eachMessage(visit func(m *message, expires int64)) {
	var m message
	for d := p.messages; d.left() > 0; {
		prev, expires := m.seq, int64(Never)
		d.message(&m)
		m.seq, m.flags, m.time, m.scheduled = m.seq+d.uint(), uint32(d.upTo(1<<flagBits-1)), m.time+d.int(), false
		if m.flags&flagTimer != 0 {
			m.scheduled, expires, m.due = d.bool(), d.int(), d.int()
		}
		require(prev < m.seq && m.seq <= maxImportedSeq && m.time > 0 && m.headerSize < math.MaxInt32>>flagBits, "invalid message")
		visit(&m, expires)
	}
}

// item decodes an item and returns its effect on a copy.
func (d *decoder) item(kind uint64) func(*Stream) {
	switch kind {
	case itemRemoved:
		erase, seqs := d.bool(), d.seqs(nil)
		return func(st *Stream) {
			for _, seq := range seqs {
				st.discard(seq, erase)
			}
		}
	case itemFiring:
		seq, due := d.uint(), d.int()
		return func(st *Stream) {
			if _, ok := st.schedules[seq]; ok {
				st.firings.set(seq, due)
			}
		}
	case itemID:
		id := msgID{d.string(), d.uint(), d.int()}
		return func(st *Stream) { st.ids.add(id) }
	case itemConsumer:
		c := d.consumer()
		return func(st *Stream) { st.consumers[c.name] = c }
	case itemPending:
		name, pending := d.string(), d.pending(nil)
		return func(st *Stream) {
			if c := st.consumers[name]; c != nil {
				for _, p := range pending {
					c.pending.put(p)
				}
			}
		}
	case itemNoConsumer:
		name := d.string()
		return func(st *Stream) { delete(st.consumers, name) }
	}
	require(kind == itemFirst, "unknown item")
	first, firstID := d.uint(), d.uint()
	return func(st *Stream) { st.startAt(first, firstID) }
}

// startAt removes the messages and the message IDs below the given sequences.
func (st *Stream) startAt(first, firstID uint64) {
	if first > st.last {
		st.clear()
	}
	for st.msgs > 0 && st.first() < first {
		st.remove(st.mustFind(st.first()), discarded)
	}
	for len(st.ids.queue) > 0 && st.ids.queue[0].seq < firstID {
		st.ids.dropOldest()
	}
}

// importPiece adds the next piece to its copy. The first piece replaces what earlier moves have left of the stream.
func (s *State) importPiece(p *piece) Result {
	st := p.in(s.hidden)
	begins := p.index == 0 && (st == nil && p.in(s.streams) == nil || st != nil && st.transit.move < p.move)
	switch {
	case begins:
		if st != nil {
			st.touch()
			st.delete()
		}
	case st == nil || !st.transit.isCopy() || st.transit.move != p.move:
		return refuse(api.CodeSequenceMismatch)
	case p.index < st.transit.pieces:
		return st.imported(p, Result{Duplicate: true})
	case p.index > st.transit.pieces, p.first != 0 && p.first <= st.last, p.config != nil && p.config.Storage != st.Config.Storage:
		return refuse(api.CodeSequenceMismatch)
	}
	if u := s.total; u.Limit >= 0 && p.first != 0 && u.Bytes+uint64(p.messages.left()) > uint64(u.Limit) {
		return refuse(api.CodeInsufficientResources)
	}
	if begins {
		s.lastStream++
		st = s.addStream(s.lastStream, p.account, p.rawConfig, p.created)
		st.indexHistory()
	}
	st.touch()
	st.setTransit(transit{Incoming, p.move, p.index + 1})
	st.addPiece(p)
	return st.imported(p, Result{})
}

// imported returns r, unless p should have completed the copy and has not.
func (st *Stream) imported(p *piece, r Result) Result {
	if p.summary != nil && st.transit.phase != Arrived {
		return refuse(api.CodeStoreFailed, "the copy differs from its source")
	}
	return r
}

// addPiece enforces no limits, because the source reports all that it removes.
func (st *Stream) addPiece(p *piece) {
	if old := st.Config; p.config != nil {
		if st.setConfig(p.rawConfig); st.Config.MaxMsgsPerSubject != old.MaxMsgsPerSubject {
			st.indexHistory()
		}
	}
	if p.jumped > 0 {
		st.delayTTLs(p.jumped)
	}
	for _, apply := range p.items {
		apply(st)
	}
	p.eachMessage(func(m *message, expires int64) {
		st.last = m.seq
		st.insert(m)
		st.ttls.set(m.seq, expires)
	})
	if x := p.summary; x != nil && x.msgs == st.msgs && x.bytes == st.bytes && x.last >= st.last {
		st.last, st.lastTime, st.ageSeq, st.ageTime = x.last, x.lastTime, x.ageSeq, x.ageTime
		st.ids.last, st.clock, st.origins, st.transit.phase = x.lastID, new(x.clock), x.origins, Arrived
	}
}

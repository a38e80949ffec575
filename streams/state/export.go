package state

import (
	"errors"
	"maps"
	"slices"
	"sort"
)

const (
	listItemSize = 10 // the most that a sequence takes in a piece
	pendingSize  = 32 // the same for a pending message
)

// Export cuts a changing stream into pieces, from which [AppendImport] builds a copy in another state. It works in
// passes: the first one sends the whole stream, and each further one sends what changed during the previous one.
// Like a cursor, it is local and does not affect the replicated state.
type Export struct {
	stream *Stream
	move   uint64

	// These fields describe what has been sent.
	pieces  uint64
	config  string
	lastMsg uint64
	lastID  uint64 // sequence of the last message ID
	bytes   uint64 // of the sent messages that still exist
	unsent  uint64 // bytes of the others, after the last piece

	// These fields describe the rest of the current pass.
	inPass    bool
	upTo      uint64
	consumers []string
	consumer  string // owns pending
	pending   []Pending

	// Apply notes here how the parts that were sent have changed.
	erased, removed, fired []uint64
	changed                map[string]bool // consumers
	jumped                 int64
}

// Piece is a part of an export. It can be reused.
type Piece struct {
	PieceInfo
	Batch Batch

	head  []byte // all items except the messages
	notes []messageNote
	size  int // estimate for the encoded messages
}

// PieceInfo tells how an export proceeds.
type PieceInfo struct {
	EndsPass bool  // the next piece begins with what changed during this pass
	Complete bool  // the source is frozen, and this piece makes the copy equal to it
	Size     int64 // approximate bytes of the piece
	Grown    int64 // change in the bytes of unsent messages since the previous piece
}

// messageNote is what a stream knows about a message beyond a Msg.
type messageNote struct {
	flags       uint32
	scheduled   bool
	ttl, firing int64 // due times, or Never
}

// NewExport starts an export, which the caller must close. It ends any earlier export of the stream.
func (st *Stream) NewExport(move uint64) *Export {
	st.export = &Export{stream: st, move: move, unsent: st.bytes, changed: map[string]bool{}}
	for name := range st.consumers {
		st.export.changed[name] = true
	}
	return st.export
}

// Close detaches the export from its stream.
func (e *Export) Close() {
	if e.stream.export == e {
		e.stream.export = nil
	}
}

// hasSent reports whether the copy has got the message seq. e may be nil.
func (e *Export) hasSent(seq uint64) bool { return e != nil && seq <= e.lastMsg }

// noteRemoval is called before a sent message is removed. Each piece tells where the stream starts anyway.
func (e *Export) noteRemoval(m ref) {
	if e.bytes -= e.stream.costOf(m); m.seq != e.stream.first() {
		e.removed = append(e.removed, m.seq)
	}
}

// noteConsumer makes the next pass send a consumer. e may be nil.
func (e *Export) noteConsumer(name string) {
	if e != nil {
		e.changed[name] = true
	}
}

// Next replaces the contents of p with the next piece. It exceeds size by at most one message or configuration, and
// the final summary. Call [Load] for its batch next. After an error in either call, the export is unusable.
func (e *Export) Next(p *Piece, size int) (err error) {
	defer catch(&err)
	st := e.stream
	if st.deleted || st.export != e {
		return errors.New("the stream was deleted, or its export has ended")
	}
	if !e.inPass {
		e.upTo, e.consumers = st.last, slices.Sorted(maps.Keys(e.changed))
		clear(e.changed)
	}
	b := putInt(putBytes(putBytes(append(p.head[:0], version), st.Account), st.Config.Name), st.Created)
	b = putUints(b, e.move, e.pieces)
	if b = putBool(b, e.config != st.rawConfig); e.config != st.rawConfig {
		b = putBytes(b, st.rawConfig)
	}
	b = putInt(b, e.jumped)
	e.pieces, e.config, e.jumped = e.pieces+1, st.rawConfig, 0

	size, p.Grown = size+len(b), int64(st.bytes-e.bytes-e.unsent)
	b = e.putConsumers(e.putIDs(e.putChanges(b, size), size), size)
	e.inPass = !e.readMessages(p, size-len(b))
	p.EndsPass = !e.inPass
	p.Complete = p.EndsPass && st.transit.phase == Frozen && st.transit.move == e.move && e.upTo == st.last && len(e.changed) == 0
	p.head = e.putSummary(b, p.Complete)
	p.Size, e.unsent = int64(len(p.head)+p.size), st.bytes-e.bytes
	return nil
}

// cut removes up to n elements from the start of a list and returns them.
func cut[T any](list *[]T, n int) (head []T) {
	n = min(n, len(*list))
	head, *list = (*list)[:n], (*list)[n:]
	return head
}

// putChanges appends items until b has the given size or none is left. So do putIDs and putConsumers.
func (e *Export) putChanges(b []byte, size int) []byte {
	for i, list := range []*[]uint64{&e.erased, &e.removed} {
		for len(*list) > 0 && len(b) < size {
			b = putSeqs(putBool(append(b, itemRemoved), i == 0), cut(list, 1+(size-len(b))/listItemSize))
		}
	}
	for ; len(e.fired) > 0 && len(b) < size; e.fired = e.fired[1:] {
		b = putInt(putUints(b, itemFiring, e.fired[0]), e.stream.firings.due(e.fired[0]))
	}
	return b
}

func (e *Export) putIDs(b []byte, size int) []byte {
	queue := e.stream.ids.queue
	for _, id := range queue[sort.Search(len(queue), func(i int) bool { return queue[i].seq > e.lastID }):] {
		if id.seq > e.upTo || len(b) >= size {
			break
		}
		b, e.lastID = putInt(putUints(putBytes(append(b, itemID), id.id), id.seq), id.time), id.seq
	}
	return b
}

func (e *Export) putConsumers(b []byte, size int) []byte {
	for len(b) < size && len(e.pending)+len(e.consumers) > 0 {
		if len(e.pending) > 0 {
			b = putPending(putBytes(append(b, itemPending), e.consumer), cut(&e.pending, 1+(size-len(b))/pendingSize))
			continue
		}
		e.consumer = cut(&e.consumers, 1)[0]
		delete(e.changed, e.consumer)
		if c := e.stream.consumers[e.consumer]; c != nil {
			p := c.position()
			e.pending, p.Pending = p.Pending, nil
			b = putConsumer(append(b, itemConsumer), c.name, c.rawConfig, c.created, p)
		} else {
			b = putBytes(append(b, itemNoConsumer), e.consumer)
		}
	}
	return b
}

// readMessages fills the room in p with messages. It reports whether room is left, which ends the pass.
func (e *Export) readMessages(p *Piece, room int) bool {
	st := e.stream
	p.Batch.reset()
	if p.notes, p.size = p.notes[:0], 0; room <= 0 {
		return false
	}
	st.scan(nil, e.lastMsg+1, e.upTo, func(m ref) bool {
		_, scheduled := st.schedules[m.seq]
		p.Batch.add(st, m)
		e.bytes += st.costOf(m)
		p.notes = append(p.notes, messageNote{m.meta % (1 << flagBits), scheduled, st.ttls.due(m.seq), st.firings.due(m.seq)})
		e.lastMsg, p.size = m.seq, p.size+int(m.size)+len(st.subjects.all[m.subject].name)+maxRowSize
		return p.size < room
	})
	return p.size < room
}

// putSummary ends the items with the start of the stream and, for a complete copy, all remaining fields.
func (e *Export) putSummary(b []byte, complete bool) []byte {
	st := e.stream
	firstID := st.last + 1
	if len(st.ids.queue) > 0 {
		firstID = st.ids.queue[0].seq
	}
	if len(e.erased) == 0 { // otherwise the copy would remove those messages without erasing them
		b = putUints(b, itemFirst, st.first(), firstID)
	}
	if b = putBool(append(b, itemEnd), complete); !complete {
		return b
	}
	b = putBytes(putInt(putInt(putUints(b, st.last, st.msgs, st.bytes, st.ageSeq), st.ageTime), st.lastTime), st.ids.last)
	c := st.ownClock()
	return putOrigins(putJumps(putInt(b, max(c.now, st.state.now)), c.jumps), st)
}

// Append appends the encoded piece to b. It does not use the state.
func (p *Piece) Append(b []byte) []byte {
	b = append(slices.Grow(b, int(p.Size)), p.head...)
	var prev Msg
	for i, m := range p.Batch.Msgs {
		n := p.notes[i]
		b = putMessage(b, &Pub{Subject: []byte(m.Subject), Header: m.Header, Payload: m.Payload})
		if b = putInt(putUints(b, m.Seq-prev.Seq, uint64(n.flags)), m.Time-prev.Time); n.flags&flagTimer != 0 {
			b = putInt(putInt(putBool(b, n.scheduled), n.ttl), n.firing)
		}
		prev = m
	}
	return b
}

package state

import (
	"bytes"
	"math"
	"slices"
	"time"

	"shoal/streams/api"
	"shoal/subjects"
)

// message is a message on its way into a stream. check examines it, and store carries it out.
type message struct {
	subject    []byte
	data       []byte // header and payload
	headerSize int
	copied     bool
	seq        uint64 // 0 for the next one
	time       int64  // 0 for now
	due        int64  // see FirstDue

	// check derives the remaining fields from the header.
	id        []byte
	cancels   []byte // subject of a schedule to remove
	value     string // of a counter
	ttl       time.Duration
	flags     uint32
	rollup    rollup
	scheduled bool
}

type rollup uint8

const (
	rollupNone rollup = iota
	rollupSubject
	rollupAll
)

func (m *message) header() []byte  { return m.data[:m.headerSize] }
func (m *message) payload() []byte { return m.data[m.headerSize:] }

// hasValidSubject reports whether the subject is safe in a protocol line. The subject of a copy may come from an
// archive or a header, where no parser has checked it.
func (m *message) hasValidSubject() bool {
	return len(m.subject) <= math.MaxUint16 && subjects.Publishable(m.subject) && !(m.copied && bytes.ContainsAny(m.subject, " \t\r\n"))
}

func (m *message) setContent(header, payload []byte) {
	m.data, m.headerSize = slices.Concat(header, payload), len(header)
}

func (st *Stream) publish(m *message) Result {
	if r := st.check(m, &noBatch); r.Err != nil || r.Duplicate {
		return r
	}
	st.store(m)
	return Result{Seq: m.seq, Value: m.value}
}

// publishFrom publishes m if the origin is at the position prev.
func (st *Stream) publishFrom(m *message, origin []byte, prev, seq uint64) Result {
	if len(origin) == 0 {
		return st.publish(m)
	}
	if p := st.origins[string(origin)]; p == nil && prev != 0 || p != nil && *p != prev {
		return refuse(api.CodeSequenceMismatch)
	}
	r := st.publish(m)
	if r.Err == nil {
		st.setOrigin(origin, seq)
	}
	return r
}

// generate publishes a message that the stream itself produces.
func (st *Stream) generate(subject, header, payload []byte) Result {
	m := message{subject: subject, copied: true}
	m.setContent(header, payload)
	return st.publish(&m)
}

// batchView holds the effects of the messages of an atomic batch that are checked but not stored yet.
type batchView struct {
	atomic      bool
	n           uint64 // messages checked
	msgs, bytes uint64 // growth of the stream
	subjects    map[string]batchSubject
	ids         map[string]bool
}

type batchSubject struct {
	count uint64
	last  *message
}

// noBatch is the view of a message outside a batch. It is never modified.
var noBatch batchView

func (st *Stream) publishAtomic(batch []message) Result {
	if !st.Config.AllowAtomic {
		return refuse(api.CodeAtomicDisabled)
	}
	view := batchView{atomic: true, subjects: map[string]batchSubject{}, ids: map[string]bool{}}
	for i := range batch {
		m := &batch[i]
		if r := st.check(m, &view); r.Err != nil {
			return r
		} else if r.Duplicate || view.ids[string(m.id)] {
			return refuse(api.CodeAtomicDuplicate)
		}
		if m.id != nil {
			view.ids[string(m.id)] = true
		}
		view.n++
		view.subjects[string(m.subject)] = batchSubject{view.subjects[string(m.subject)].count + 1, m}
	}
	r := Result{Count: view.n}
	for i := range batch {
		st.store(&batch[i])
		r.Seq, r.Value = batch[i].seq, batch[i].value
	}
	return r
}

// check decides whether the stream takes m. The order of the checks is visible to clients.
func (st *Stream) check(m *message, view *batchView) Result {
	config := st.Config
	switch {
	case !m.hasValidSubject() || m.seq > maxSeq || m.time < 0:
		return refuse(api.CodeBadRequest)
	case m.seq != 0 && m.seq <= st.last:
		return Result{Seq: m.seq, Duplicate: true}
	case m.seq == 0 && config.Sealed: // a restore may fill a sealed stream
		return refuse(api.CodeStreamSealed)
	case m.seq == 0 && exceeds(uint64(len(m.data)), int64(config.MaxMsgSize)):
		return refuse(api.CodeMessageTooLarge)
	case m.headerSize > math.MaxUint16 && (!m.copied || m.headerSize > maxChunkData):
		return refuse(api.CodeHeaderTooLarge)
	}
	if m.headerSize > 0 || config.AllowMsgCounter {
		if r := st.checkHeaders(m, view); r.Err != nil || r.Duplicate {
			return r
		}
	}
	return Result{Err: st.checkLimits(m, view)}
}

func (st *Stream) checkLimits(m *message, view *batchView) *api.Error {
	config := st.Config
	cost := st.cost(len(m.subject), m.headerSize, len(m.data))
	msgs, size := view.msgs+1, view.bytes+cost
	if config.MaxBytes <= 0 { // otherwise the space is reserved
		for i, code := range [...]api.Code{api.CodeAccountResources, api.CodeInsufficientResources} {
			if u := st.usage[i]; u.Limit >= 0 && u.Bytes+size > uint64(u.Limit) {
				return code.Err()
			}
		}
	}
	// A backup may exceed limits that were lowered after its messages were stored.
	if config.Discard == api.DiscardNew && !config.IsRestoring() {
		inBatch := view.subjects[string(m.subject)].count
		replaces := exceeds(st.subjects.get(m.subject).count+inBatch+1, config.MaxMsgsPerSubject)
		if replaces {
			if config.DiscardNewPerSubject && m.rollup == rollupNone {
				return api.CodeStoreFailed.Err("maximum messages per subject exceeded")
			}
			msgs--
		}
		if !replaces && exceeds(st.msgs+msgs, config.MaxMsgs) {
			return api.CodeStoreFailed.Err("maximum messages exceeded")
		}
		if exceeds(st.bytes+size, config.MaxBytes) {
			// A full stream still takes a message that replaces one of at least its size.
			id, _ := st.subjects.lookup(m.subject)
			if !replaces || inBatch > 0 || st.costOf(st.oldest(id)) < cost {
				return api.CodeStoreFailed.Err("maximum bytes exceeded")
			}
			size -= cost
		}
	}
	if view.atomic {
		view.msgs, view.bytes = msgs, size
	}
	return nil
}

// store gives m its sequence and time, adds it to the stream and enforces the limits.
func (st *Stream) store(m *message) {
	s, config := st.state, st.Config
	// A restore keeps its messages even if it adds the consumers afterwards.
	restored := m.seq != 0 && config.Mirror == nil
	if m.time == 0 {
		m.time = st.nextTime()
	}
	if m.seq == 0 {
		m.seq = st.last + 1
	}
	st.last, st.lastTime = m.seq, m.time
	if st.ids.last = ""; m.id != nil {
		if st.ids.last = string(m.id); config.DuplicateWindow > 0 {
			st.ids.add(msgID{st.ids.last, m.seq, m.time})
		}
	}
	if config.Republish != nil {
		msg := Msg{Subject: string(m.subject), Seq: m.seq, Time: m.time}
		msg.setData(m.data, m.headerSize)
		s.out.Republished = append(s.out.Republished, Republished{st, msg, st.subjects.get(m.subject).last})
	}
	if m.cancels != nil {
		st.trimSubject(m.cancels, 0)
	}
	if config.Retention == api.RetentionInterest && !m.scheduled && !restored && !st.isWanted(string(m.subject), m.seq) {
		return
	}
	if m.rollup == rollupAll {
		st.clear()
	}
	st.insert(m)
	if m.rollup == rollupSubject {
		st.trimSubject(m.subject, 1)
	} else if limit := config.MaxMsgsPerSubject; limit > 0 {
		st.trimSubject(m.subject, uint64(limit))
	}
	st.trim()
}

func (st *Stream) insert(m *message) {
	if m.ttl > 0 {
		m.flags |= flagTimer
		st.ttls.set(m.seq, later(m.time, int64(m.ttl)))
	}
	if m.scheduled {
		m.flags |= flagTimer
		st.firings.set(m.seq, m.due)
		st.schedules[m.seq] = scheduleOf(m.header())
	}
	if st.ageTime == 0 && m.flags&flagAgeless == 0 {
		st.ageSeq, st.ageTime = m.seq, m.time
	}
	data := m.data
	if st.state.inMemory() {
		data = bytes.Clone(data) // a long-lived message must not keep its whole entry alive
	}
	id := st.subjects.add(m.subject, m.seq)
	st.tail().add(row{seq: m.seq, time: m.time, subject: id, size: uint32(len(data)), meta: uint32(m.headerSize)<<flagBits | m.flags}, data)
	st.msgs++
	st.addBytes(st.cost(len(m.subject), m.headerSize, len(data)))
	for _, c := range st.cursors.match(st.subjects.all[id].name) {
		c.stored(m.seq)
	}
}

// tail returns the chunk for the next message.
func (st *Stream) tail() *chunk {
	size := 4
	if n := len(st.chunks); n > 0 {
		c := st.chunks[n-1]
		if st.state.hasRoom(c) {
			return c
		}
		if c.file == nil {
			size = c.n
		}
	}
	c := &chunk{rows: make([]row, 0, size), data: make([][]byte, 0, size)}
	st.chunks = append(st.chunks, c)
	return c
}

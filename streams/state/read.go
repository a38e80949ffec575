package state

import (
	"slices"
	"time"

	"shoal/streams/api"
)

// Msg is a stored message. Its bytes must not be modified.
type Msg struct {
	Subject string
	Seq     uint64
	Time    int64 // Unix nanoseconds
	Header  []byte
	Payload []byte
}

func (m *Msg) setData(data []byte, headerSize int) {
	if headerSize > 0 {
		m.Header = data[:headerSize:headerSize]
	}
	m.Payload = slices.Clip(data[headerSize:])
}

// Batch receives the messages of a read. It can be reused: the bytes are valid until the next read into it.
type Batch struct {
	Msgs []Msg

	spans []span
	buf   []byte
}

// span locates the bytes of a message that is not in memory.
type span struct {
	place
	msg, size, headerSize int
}

// place is a position in a data file.
type place struct {
	file uint64
	off  int64
}

func (m ref) place() place { return place{m.chunk.file.ID, m.chunk.dataOff + int64(m.off)} }

// ReadFunc fills p from a sealed data file.
type ReadFunc func(file uint64, p []byte, off int64) error

func (b *Batch) reset() { b.Msgs, b.spans = emptied(b.Msgs), b.spans[:0] }

func (b *Batch) add(st *Stream, m ref) {
	msg := Msg{Subject: st.subjects.all[m.subject].name, Seq: m.seq, Time: m.time}
	if m.chunk.file == nil {
		msg.setData(m.chunk.data[m.index], m.headerSize())
	} else if m.size > 0 {
		b.spans = append(b.spans, span{m.place(), len(b.Msgs), int(m.size), m.headerSize()})
	}
	b.Msgs = append(b.Msgs, msg)
}

// maxReadGap is the number of unwanted bytes that Load reads to save a call.
const maxReadGap = 2048

// Load completes a read by fetching the bytes that are in sealed files. It does not use the state, so it can
// run while entries are applied. After an error, b holds the messages before the unreadable one.
func Load(b *Batch, read ReadFunc) error {
	if b.load(read, maxReadGap) == nil {
		return nil
	}
	return b.load(read, -1)
}

// load joins reads that are at most gap bytes apart. With a negative gap it reads each message separately and
// cuts the batch at the first error.
func (b *Batch) load(read ReadFunc, gap int64) error {
	b.buf = b.buf[:0]
	for rest := b.spans; len(rest) > 0; {
		start, n := rest[0], 1
		end := start.off + int64(start.size)
		for ; n < len(rest) && rest[n].file == start.file && rest[n].off >= end && rest[n].off-end <= gap; n++ {
			end = rest[n].off + int64(rest[n].size)
		}
		size := int(end - start.off)
		if cap(b.buf)-len(b.buf) < size {
			b.buf = make([]byte, 0, max(size, 2*cap(b.buf)))
		}
		b.buf = b.buf[:len(b.buf)+size]
		data := b.buf[len(b.buf)-size:]
		if err := read(start.file, data, start.off); err != nil {
			if gap < 0 {
				b.Msgs = b.Msgs[:start.msg]
			}
			return err
		}
		for _, s := range rest[:n] {
			b.Msgs[s.msg].setData(data[s.off-start.off:][:s.size], s.headerSize)
		}
		rest = rest[n:]
	}
	return nil
}

// content returns a whole message during Apply.
func (st *Stream) content(seq uint64) Msg {
	var b Batch
	if b.add(st, st.mustFind(seq)); len(b.spans) > 0 {
		must(b.load(st.state.archive.ReadData, 0))
	}
	return b.Msgs[0]
}

// quota limits a read. A limit of 0 or less means none. The first message is exempt from maxBytes.
type quota struct{ maxMsgs, maxBytes, bytes int }

// take adds m to b if it fits, and reports whether there may be room for more.
func (q *quota) take(b *Batch, st *Stream, m ref) bool {
	if q.bytes += int(m.size); q.maxBytes > 0 && q.bytes > q.maxBytes && len(b.Msgs) > 0 {
		return false
	}
	b.add(st, m)
	return len(b.Msgs) != q.maxMsgs
}

// Read replaces the contents of b with matching messages, starting at from. Call [Load] next.
func (st *Stream) Read(b *Batch, filters []string, from uint64, maxMsgs, maxBytes int) (err error) {
	defer catch(&err)
	b.reset()
	q := quota{maxMsgs: maxMsgs, maxBytes: maxBytes}
	st.scan(newFilter(filters), from, st.last, func(m ref) bool { return q.take(b, st, m) })
	return nil
}

// ReadSeqs replaces the contents of b with the listed messages that exist. Call [Load] next.
func (st *Stream) ReadSeqs(b *Batch, seqs ...uint64) (err error) {
	defer catch(&err)
	b.reset()
	for _, seq := range seqs {
		if m, ok := st.find(seq); ok {
			b.add(st, m)
		}
	}
	return nil
}

// Missing returns the listed sequences that have no message.
func (st *Stream) Missing(seqs []uint64) (missing []uint64, err error) {
	defer catch(&err)
	for _, seq := range seqs {
		if _, ok := st.find(seq); !ok {
			missing = append(missing, seq)
		}
	}
	return missing, nil
}

// LastSeq returns the sequence of the last matching message, or 0.
func (st *Stream) LastSeq(filters ...string) (last uint64) {
	f := newFilter(filters)
	if n := len(st.chunks); n > 0 {
		c := st.chunks[n-1]
		if c.isLive(c.n-1) && (f == nil || c.rows != nil && f.matches(st.subjects.all[c.rows[c.n-1].subject].name)) {
			return c.last
		}
	}
	st.eachSubject(f, func(_ uint32, s *subject) { last = max(last, s.last) })
	return last
}

// LastSeqs returns, in ascending order, the last sequence of each matching subject. Unless upTo is 0, it
// ignores later messages.
func (st *Stream) LastSeqs(filters []string, upTo uint64) (seqs []uint64, err error) {
	defer catch(&err)
	earlier := map[uint32]bool{} // for subjects with messages on both sides of upTo
	from, mask := upTo, uint64(0)
	st.eachSubject(newFilter(filters), func(id uint32, s *subject) {
		if upTo == 0 || s.last <= upTo {
			seqs = append(seqs, s.last)
		} else if s.first <= upTo {
			earlier[id], from, mask = true, min(from, s.first), mask|subjectBit(id)
		}
	})
	for k := min(st.chunkAt(upTo), len(st.chunks)-1); k >= 0 && len(earlier) > 0 && st.chunks[k].last >= from; k-- {
		c := st.chunks[k]
		if c.subjects&mask == 0 {
			continue
		}
		rows := st.table(c)
		for i := c.search(rows, upTo+1) - 1; i >= c.head; i-- {
			if earlier[rows[i].subject] && c.isLive(i) {
				seqs = append(seqs, rows[i].seq)
				delete(earlier, rows[i].subject)
			}
		}
	}
	slices.Sort(seqs)
	return seqs, nil
}

// Count returns the number of matching messages from the sequence from on.
func (st *Stream) Count(filters []string, from uint64) (n uint64, err error) {
	defer catch(&err)
	return st.count(newFilter(filters), from, st.last), nil
}

// SeqAt returns the sequence of the first message stored at or after t, or the next sequence if there is none.
func (st *Stream) SeqAt(t int64) (seq uint64, err error) {
	defer catch(&err)
	seq = st.last + 1
	if k := slices.IndexFunc(st.chunks, func(c *chunk) bool { return c.maxTime >= t }); k >= 0 {
		st.scan(nil, st.chunks[k].first, st.last, func(m ref) bool {
			if m.time >= t {
				seq = m.seq
			}
			return m.time < t
		})
	}
	return seq, nil
}

// Subjects returns the number of messages of each subject that matches the filter.
func (st *Stream) Subjects(filter string) map[string]uint64 {
	counts := map[string]uint64{}
	st.eachSubject(newFilter([]string{filter}), func(_ uint32, s *subject) { counts[s.name] = s.count })
	return counts
}

// Deleted returns up to limit sequences after the first message that have no message.
func (st *Stream) Deleted(limit int) (seqs []uint64, err error) {
	defer catch(&err)
	next := st.first()
	gapUntil := func(seq uint64) bool {
		for ; next < seq && len(seqs) < limit; next++ {
			seqs = append(seqs, next)
		}
		next = seq + 1
		return len(seqs) < limit
	}
	for _, c := range st.chunks {
		if !gapUntil(c.first) {
			break
		}
		if c.last-c.first == uint64(c.live-1) {
			next = c.last + 1
		}
		st.scan(nil, next, c.last, func(m ref) bool { return gapUntil(m.seq) })
	}
	gapUntil(st.last + 1)
	return seqs, nil
}

// State returns the stream's summary, without the number of consumers.
func (st *Stream) State() api.StreamState {
	s := api.StreamState{
		Msgs: st.msgs, Bytes: st.bytes, LastSeq: st.last, LastTime: toTime(st.lastTime),
		NumSubjects: len(st.subjects.ids), NumDeleted: int(st.last + 1 - st.first() - st.msgs),
	}
	if st.last > 0 || st.Config.FirstSeq > 0 {
		s.FirstSeq = st.first()
	}
	if len(st.chunks) > 0 { // After a failed Apply, msgs may not fit the chunks.
		s.FirstTime = toTime(st.chunks[0].firstTime)
	}
	return s
}

func toTime(t int64) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, t).UTC()
}

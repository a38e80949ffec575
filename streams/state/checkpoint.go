package state

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// checkpoint encodes the replicated state. All chunks must be sealed.
func (s *State) checkpoint() []byte { return s.encode(putChunk) }

func (s *State) encode(putChunk func([]byte, *chunk) []byte) []byte {
	b := append(make([]byte, 0, s.checkpointSize+s.checkpointSize/8), version)
	b = putUints(putInt(b, s.now), s.lastStream, s.lastFile)
	b = putJumps(b, s.jumps)
	b = putLen(b, len(s.accounts))
	for _, name := range s.Accounts() {
		b = putInt(putBytes(b, name), s.accounts[name].Limit)
	}
	b = putLen(b, len(s.files))
	for _, f := range s.Files() {
		b = putBool(putInt(putUints(b, f.ID), f.Size), f.Erase)
	}
	b = putLen(b, len(s.streams))
	streams := s.Streams()
	for _, st := range streams {
		if cap(b)-len(b) < len(b)/16 { // append would grow in small steps, and copy a large checkpoint many times
			b = slices.Grow(b, len(b))
		}
		b = putStream(b, st, putChunk)
	}
	b = putTransits(b, streams)
	s.checkpointSize = len(b)
	return b
}

// Restore returns the state that a seal's checkpoint describes. It reads nothing from the archive.
func Restore(checkpoint []byte, archive Archive) (*State, error) {
	return restore(checkpoint, archive, (*decoder).chunk)
}

func restore(checkpoint []byte, archive Archive, readChunk func(*decoder, *State) *chunk) (_ *State, err error) {
	defer catch(&err)
	d, s := &decoder{b: checkpoint}, New(archive)
	if v := d.uint(); v != version {
		return nil, fmt.Errorf("%w %d of the checkpoint", ErrVersion, v)
	}
	s.now, s.lastStream, s.lastFile, s.jumps = d.time(), d.uint(), d.uint(), d.jumps()
	for range d.len() {
		account := s.account(d.string())
		account.Limit = d.int()
	}
	for range d.len() {
		f := &File{ID: d.uint(), Size: d.int(), Erase: d.bool()}
		require(f.ID <= s.lastFile, "invalid file")
		s.files[f.ID] = f
	}
	for range d.len() {
		d.stream(s, readChunk)
	}
	d.transits(s)
	s.checkpointSize = len(checkpoint)
	return s, nil
}

func putStream(b []byte, st *Stream, putChunk func([]byte, *chunk) []byte) []byte {
	b = putInt(putBytes(putBytes(putUints(b, st.ID), st.Account), st.rawConfig), st.Created)
	b = putInt(putInt(putUints(b, st.bytes, st.last, st.ageSeq), st.lastTime), st.ageTime)
	b = putLen(b, len(st.chunks))
	for _, c := range st.chunks {
		b = putChunk(b, c)
	}
	b = putSubjects(b, &st.subjects)

	b = putLen(putBytes(b, st.ids.last), len(st.ids.queue))
	var prev msgID
	for _, id := range st.ids.queue {
		b, prev = putInt(putUints(putBytes(b, id.id), id.seq-prev.seq), id.time-prev.time), id
	}
	for _, t := range []*timers{&st.ttls, &st.firings} {
		b = putLen(b, len(t.heap))
		for _, x := range t.heap {
			b = putInt(putUints(b, x.key), x.due)
		}
	}
	b = putLen(b, len(st.schedules))
	for _, seq := range slices.Sorted(maps.Keys(st.schedules)) {
		b = putBytes(putBytes(putUints(b, seq), st.schedules[seq].pattern), st.schedules[seq].zone)
	}
	b = putOrigins(b, st)
	b = putLen(b, len(st.consumers))
	for _, name := range slices.Sorted(maps.Keys(st.consumers)) {
		c := st.consumers[name]
		b = putConsumer(b, name, c.rawConfig, c.created, c.position())
	}
	return b
}

func (d *decoder) stream(s *State, readChunk func(*decoder, *State) *chunk) {
	id := d.uint()
	require(id <= s.lastStream && s.streams[id] == nil, "invalid stream")
	st := s.addStream(id, d.string(), d.string(), d.int())
	st.addBytes(d.uint())
	st.last, st.ageSeq, st.lastTime, st.ageTime = d.uint(), d.uint(), d.int(), d.int()
	require(st.last < maxSeq+maxSeq/2, "invalid sequence")
	var last uint64
	for range d.len() {
		c := readChunk(d, s)
		require(last < c.first && c.first <= c.last && c.last <= st.last, "chunks out of order")
		st.chunks, last = append(st.chunks, c), c.last
		st.msgs += uint64(c.live)
	}
	require(d.subjects(&st.subjects) == st.msgs, "subjects do not match the chunks")

	st.checkOpenChunks()
	st.ids.last = d.string()
	var prev msgID
	for range d.len() {
		prev = msgID{d.string(), prev.seq + d.uint(), prev.time + d.int()}
		st.ids.add(prev)
	}
	for _, t := range []*timers{&st.ttls, &st.firings} {
		for range d.len() {
			t.set(d.uint(), d.int())
		}
	}
	for range d.len() {
		seq := d.uint()
		st.schedules[seq] = schedule{d.string(), d.string()}
	}
	st.origins = d.origins()
	for range d.len() {
		c := d.consumer()
		st.consumers[c.name] = c
		st.addInterest(c)
	}
	st.setTimers()
}

func putOrigins(b []byte, st *Stream) []byte {
	b = putLen(b, len(st.origins))
	for _, name := range st.Origins() {
		b = putUints(putBytes(b, name), st.Origin(name))
	}
	return b
}

func (d *decoder) origins() map[string]*uint64 {
	origins := map[string]*uint64{}
	for range d.len() {
		name := d.string()
		origins[name] = new(d.uint())
	}
	return origins
}

func putChunk(b []byte, c *chunk) []byte {
	b = putUints(b, c.file.ID, c.first, c.last-c.first, c.subjects, uint64(c.n), uint64(c.head), uint64(c.tableSize))
	for _, v := range [...]int64{c.firstTime, c.maxTime - c.firstTime, c.weight, c.tableOff, c.dataOff} {
		b = putInt(b, v)
	}
	return putDead(b, c)
}

func putDead(b []byte, c *chunk) []byte {
	if b = putBool(b, c.dead != nil); c.dead != nil {
		b = putUints(b, c.dead[:(c.n+63)/64]...)
	}
	return b
}

func (d *decoder) dead(rows int) (dead *[maxChunkRows / 64]uint64) {
	if d.bool() {
		dead = new([maxChunkRows / 64]uint64)
		for i := range (rows + 63) / 64 {
			dead[i] = d.uint()
		}
	}
	return dead
}

func (d *decoder) chunk(s *State) *chunk {
	c := &chunk{file: s.files[d.uint()], first: d.uint()}
	c.last, c.subjects, c.n = c.first+d.uint(), d.uint(), d.upTo(maxChunkRows)
	c.head, c.tableSize, c.firstTime = d.upTo(c.n-1), d.upTo(maxChunkRows*maxRowSize), d.int()
	c.maxTime, c.weight, c.tableOff, c.dataOff = c.firstTime+d.int(), d.int(), d.int(), d.int()
	if c.live, c.dead = c.n-c.head, d.dead(c.n); c.dead != nil {
		for i := c.head; i < c.n; i++ {
			if !c.isLive(i) {
				c.live--
			}
		}
	}
	require(c.file != nil && c.isLive(c.head) && c.weight > 0 && uint64(c.tableOff|c.dataOff) < math.MaxInt64/2, "invalid chunk")
	c.file.Live += c.weight
	return c
}

func putSubjects(b []byte, t *subjectTable) []byte {
	b = putLen(putBool(b, t.history != nil), len(t.all))
	for id, s := range t.all {
		if b = putUints(b, s.count); s.count > 0 {
			b = putUints(putBytes(b, s.name), s.last, s.last-s.first)
		}
		if s.count > 1 && t.history != nil {
			b = putSeqs(b, t.history[uint32(id)])
		}
	}
	for _, id := range t.free {
		b = putUints(b, uint64(id))
	}
	return b
}

// subjects fills t and returns the number of messages that it counts.
func (d *decoder) subjects(t *subjectTable) (msgs uint64) {
	if d.bool() {
		t.history = map[uint32][]uint64{}
	}
	t.all = make([]subject, d.len())
	t.ids = make(map[string]uint32, len(t.all))
	for id := range t.all {
		s := &t.all[id]
		if s.count = d.uint(); s.count > 0 {
			s.name, s.last = d.string(), d.uint()
			s.first = s.last - d.uint()
			t.ids[s.name] = uint32(id)
			msgs += s.count
		}
		if s.count > 1 && t.history != nil {
			t.history[uint32(id)] = d.seqs(nil)
		}
	}
	for range len(t.all) - len(t.ids) {
		id := d.upTo(len(t.all) - 1)
		require(t.all[id].count == 0, "free subject is in use")
		t.free = append(t.free, uint32(id))
	}
	return msgs
}

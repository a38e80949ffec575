package state

import "slices"

// maxHistory is the highest max_msgs_per_subject for which a stream lists the sequences of each subject.
// The lists save a key-value bucket a scan for the oldest revision on every put.
const maxHistory = 256

// subject describes the live messages with one subject.
type subject struct {
	name  string
	count uint64 // 0 in a free slot
	first uint64 // a lower bound
	last  uint64 // exact
}

// subjectTable numbers the subjects that have live messages. IDs are reused.
type subjectTable struct {
	ids     map[string]uint32
	all     []subject
	free    []uint32
	history map[uint32][]uint64 // all sequences except the last, by ID; nil if not kept
	recent  uint32              // ID found last, which saves hashing for runs of one subject
}

func (t *subjectTable) lookup(name []byte) (uint32, bool) {
	if int(t.recent) < len(t.all) {
		if s := &t.all[t.recent]; s.count > 0 && s.name == string(name) {
			return t.recent, true
		}
	}
	id, ok := t.ids[string(name)]
	if ok {
		t.recent = id
	}
	return id, ok
}

// get returns the zero value for a subject without messages.
func (t *subjectTable) get(name []byte) subject {
	if id, ok := t.lookup(name); ok {
		return t.all[id]
	}
	return subject{}
}

// add counts a new message and returns its subject's ID.
func (t *subjectTable) add(name []byte, seq uint64) uint32 {
	id, ok := t.lookup(name)
	if ok {
		s := &t.all[id]
		if t.history != nil {
			t.history[id] = append(t.history[id], s.last)
		}
		s.count++
		s.last = seq
		return id
	}
	if n := len(t.free); n > 0 {
		id, t.free = t.free[n-1], t.free[:n-1]
	} else {
		id, t.all = uint32(len(t.all)), append(t.all, subject{})
	}
	if t.ids == nil {
		t.ids = map[string]uint32{}
	}
	t.all[id] = subject{string(name), 1, seq, seq}
	t.ids[t.all[id].name] = id
	return id
}

func (t *subjectTable) reset() {
	t.ids, t.all, t.free = nil, nil, nil
	if t.history != nil {
		t.history = map[uint32][]uint64{}
	}
}

// uncount updates a subject after its message seq was removed.
func (st *Stream) uncount(id uint32, seq uint64) {
	t := &st.subjects
	s := &t.all[id]
	switch s.count--; {
	case s.count == 0:
		delete(t.ids, s.name)
		delete(t.history, id)
		*s = subject{}
		t.free = append(t.free, id)
	case t.history != nil:
		older := t.history[id]
		i, found := slices.BinarySearch(older, seq)
		if !found {
			require(i > 0, "incomplete history")
			i--
			s.last = older[i]
		}
		older = slices.Delete(older, i, i+1)
		t.history[id], s.first = older, s.last
		if len(older) > 0 {
			s.first = older[0]
		}
	default:
		if seq == s.last {
			s.last = st.previous(id, seq-1)
		}
		if s.count == 1 {
			s.first = s.last
		} else if seq == s.first {
			s.first++
		}
	}
}

// indexHistory builds or drops the lists of sequences, as the configuration requires.
func (st *Stream) indexHistory() {
	t := &st.subjects
	if n := st.Config.MaxMsgsPerSubject; n < 2 || n > maxHistory {
		t.history = nil
		return
	}
	t.history = map[uint32][]uint64{}
	st.scan(nil, 0, st.last, func(m ref) bool {
		if m.seq != t.all[m.subject].last {
			t.history[m.subject] = append(t.history[m.subject], m.seq)
		}
		return true
	})
}

// oldest returns the first message of a subject. It tightens a bound that checkpoints contain, so only Apply
// may call it.
func (st *Stream) oldest(id uint32) ref {
	s := &st.subjects.all[id]
	m, ok := st.find(s.first)
	if !ok || m.subject != id {
		ok = false
		st.scanChunks(s.first, s.last, subjectBit(id), func(next ref) bool {
			m, ok = next, next.subject == id
			return !ok
		})
		require(ok, "subject without messages")
		s.first = m.seq
	}
	return m
}

// previous returns the highest sequence of a subject that is at most upTo, or 0.
func (st *Stream) previous(id uint32, upTo uint64) uint64 {
	first := st.subjects.all[id].first
	for k := min(st.chunkAt(upTo), len(st.chunks)-1); k >= 0 && st.chunks[k].last >= first; k-- {
		c := st.chunks[k]
		if c.subjects&subjectBit(id) == 0 {
			continue
		}
		rows := st.table(c)
		for i := c.search(rows, upTo+1) - 1; i >= c.head; i-- {
			if rows[i].subject == id && c.isLive(i) {
				return rows[i].seq
			}
		}
	}
	return 0
}

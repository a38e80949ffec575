package state

import (
	"slices"

	"shoal/streams/api"
)

// cause says why a message is removed.
type cause bool

const (
	discarded    cause = false // by a limit, its age or a request
	acknowledged cause = true
)

func (st *Stream) costOf(m ref) uint64 {
	return st.cost(len(st.subjects.all[m.subject].name), m.headerSize(), int(m.size))
}

func (st *Stream) remove(m ref, why cause) {
	s, c := st.state, m.chunk
	if st.export.hasSent(m.seq) {
		st.export.noteRemoval(m)
	}
	st.msgs--
	st.addBytes(-st.costOf(m))
	for _, cursor := range st.cursors.match(st.subjects.all[m.subject].name) {
		cursor.removed(m.seq, why)
	}
	if m.meta&flagTimer != 0 {
		st.ttls.remove(m.seq)
		st.firings.remove(m.seq)
		delete(st.schedules, m.seq)
	}

	wasSparse := c.isSparse()
	c.kill(st.table(c), m.index)
	s.release(c.file, m.weight())
	if c.live == 0 {
		c.rows = nil
		if k := st.chunkAt(m.seq); k == 0 {
			st.chunks[0], st.chunks = nil, st.chunks[1:]
		} else {
			st.chunks = slices.Delete(st.chunks, k, k+1)
		}
	} else if s.inMemory() && !wasSparse && c.isSparse() {
		s.sparse = append(s.sparse, c)
	}

	st.uncount(m.subject, m.seq)
	if st.msgs == 0 && len(st.subjects.all) > maxChunkRows {
		st.subjects.reset()
	}
}

// clear removes all messages without loading any table.
func (st *Stream) clear() {
	for _, c := range st.chunks {
		st.state.release(c.file, c.weight)
		c.rows, c.live = nil, 0
	}
	for _, e := range st.cursors.entries {
		e.value.pending = 0
		e.value.lose(st.last)
	}
	if st.export != nil {
		st.export.bytes = 0
	}
	st.addBytes(-st.bytes)
	st.msgs, st.chunks, st.ageTime = 0, nil, 0
	st.ttls, st.firings = timers{}, timers{}
	st.subjects.reset()
	clear(st.schedules)
}

func exceeds(n uint64, limit int64) bool { return limit > 0 && n > uint64(limit) }

// trim enforces max_msgs and max_bytes. A stream that discards new messages keeps its old ones, even after an update
// has lowered the limits.
func (st *Stream) trim() {
	if st.Config.Discard == api.DiscardNew {
		return
	}
	for exceeds(st.msgs, st.Config.MaxMsgs) || exceeds(st.bytes, st.Config.MaxBytes) && st.msgs > 0 {
		st.remove(st.mustFind(st.first()), discarded)
	}
}

// trimSubject removes the oldest messages of a subject until at most keep are left.
func (st *Stream) trimSubject(name []byte, keep uint64) {
	if id, ok := st.subjects.lookup(name); ok {
		for n := st.subjects.all[id].count; n > keep; n-- {
			st.remove(st.oldest(id), discarded)
		}
	}
}

// trimSubjects enforces max_msgs_per_subject on all subjects.
func (st *Stream) trimSubjects() {
	if limit := st.Config.MaxMsgsPerSubject; limit > 0 {
		st.scan(nil, 0, st.last, func(m ref) bool {
			if exceeds(st.subjects.all[m.subject].count, limit) {
				st.remove(m, discarded)
			}
			return true
		})
	}
}

func (st *Stream) purge(pattern string, seq, keep uint64) Result {
	if st.Config.Sealed {
		return refuse(api.CodeStreamSealed)
	}
	if st.Config.DenyPurge {
		return refuse(api.CodePurgeFailed, "stream purge not permitted")
	}
	f, before, to := newFilter([]string{pattern}), st.msgs, st.last
	if seq > 0 {
		to = seq - 1
	}
	if f == nil && keep == 0 && to >= st.last {
		st.clear()
		st.skipTo(to)
	} else if n := st.count(f, 0, st.last); n > keep {
		st.scan(f, 0, to, func(m ref) bool {
			st.remove(m, discarded)
			n--
			return n > keep
		})
	}
	st.wakeAll()
	return Result{Count: before - st.msgs}
}

// discard removes a message and reports whether it existed.
func (st *Stream) discard(seq uint64, erase bool) bool {
	m, ok := st.find(seq)
	if !ok {
		return false
	}
	if f := m.chunk.file; erase && f != nil {
		f.Erase, st.state.out.Reclaimable = true, true
	}
	if e := st.export; erase && e.hasSent(seq) {
		e.erased = append(e.erased, seq)
	}
	st.remove(m, discarded)
	return true
}

func (st *Stream) deleteMsg(seq uint64, erase bool) Result {
	if st.Config.Sealed {
		return refuse(api.CodeStreamSealed)
	}
	if st.Config.DenyDelete {
		return refuse(api.CodeMsgDeleteFailed, "message delete not permitted")
	}
	switch {
	case st.discard(seq, erase):
		return Result{Seq: seq}
	case st.Config.Storage == api.StorageMemory:
	case seq > st.last:
		return refuse(api.CodeMsgDeleteFailed, "stream store EOF")
	case seq < st.first():
		return refuse(api.CodeMsgDeleteFailed, "no message found")
	}
	return refuse(api.CodeSequenceNotFound, seq)
}

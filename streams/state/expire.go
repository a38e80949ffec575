package state

import "shoal/streams/api"

// NextDue returns the time at which the state needs an entry, even an empty one, or [Never].
func (s *State) NextDue() int64 { return s.expiries.next().due }

// advance sets the time and removes everything that has expired.
func (s *State) advance(now, jumped int64) {
	if jumped > 0 {
		s.skip(jumped)
	}
	s.now = max(s.now, min(now, maxTime))
	for t := s.expiries.next(); t.due <= s.now; t = s.expiries.next() {
		s.expiries.remove(t.key)
		s.streams[t.key].touch()
		s.streams[t.key].expire()
	}
}

func (st *Stream) ageDue() int64 {
	if st.Config.MaxAge <= 0 || st.ageTime == 0 {
		return Never
	}
	return st.deadline(st.ageTime, st.Config.MaxAge)
}

// isPaused reports whether expiry and schedules are off. During a restore, a generated message would take the
// sequence of a restored one.
func (st *Stream) isPaused() bool {
	return st.Config.Sealed || st.Config.IsRestoring() || st.IsHidden()
}

func (st *Stream) setTimers() {
	s := st.state
	due, firing := min(st.ageDue(), st.ttls.next().due), st.firings.next().due
	if st.isPaused() {
		due, firing = Never, Never
	}
	if n := len(st.ids.queue); n > 0 && !st.IsHidden() { // publishes expire IDs too, so the timer only frees an idle stream's memory
		due = min(due, st.deadline(st.ids.queue[n-1].time, st.Config.DuplicateWindow))
	}
	s.expiries.set(st.ID, due)
	s.firings.set(st.ID, firing)
}

func (st *Stream) expire() {
	st.expireIDs()
	if st.isPaused() {
		return
	}
	now := st.state.now
	var ended []string // subjects that need a marker
	remove := func(m ref) {
		if s := st.subjects.all[m.subject]; s.count == 1 && m.meta&flagMarker == 0 && st.Config.SubjectDeleteMarkerTTL > 0 {
			ended = append(ended, s.name)
		}
		st.remove(m, discarded)
	}
	if st.ageDue() <= now {
		from, next := st.ageSeq, int64(0)
		st.scan(nil, from, st.last, func(m ref) bool {
			switch st.ageSeq = m.seq; {
			case m.meta&flagAgeless != 0:
			case st.deadline(m.time, st.Config.MaxAge) <= now:
				remove(m)
			default:
				next = m.time
			}
			return next == 0
		})
		st.ageTime = next
	}
	for t := st.ttls.next(); t.due <= now; t = st.ttls.next() {
		st.ttls.remove(t.key)
		remove(st.mustFind(t.key))
	}
	for _, subject := range ended {
		header := api.AppendHeader(nil, api.HeaderMarkerReason, "MaxAge")
		header = api.AppendHeader(header, api.HeaderTTL, st.Config.SubjectDeleteMarkerTTL.String())
		st.generate([]byte(subject), api.AppendHeader(header, api.HeaderRollup, "sub"), nil)
	}
}

// msgIDs holds the message IDs within the duplicate window.
type msgIDs struct {
	seqs  map[string]uint64
	queue []msgID // oldest first
	last  string  // ID of the last message, however old
}

type msgID struct {
	id   string
	seq  uint64
	time int64
}

func (ids *msgIDs) add(id msgID) {
	if ids.seqs == nil {
		ids.seqs = map[string]uint64{}
	}
	if n := len(ids.queue); n > 0 {
		id.time = max(id.time, ids.queue[n-1].time)
	}
	ids.seqs[id.id], ids.queue = id.seq, append(ids.queue, id)
}

func (ids *msgIDs) dropOldest() {
	if old := ids.queue[0]; ids.seqs[old.id] == old.seq {
		delete(ids.seqs, old.id)
	}
	ids.queue[0], ids.queue = msgID{}, ids.queue[1:]
}

func (st *Stream) expireIDs() {
	ids := &st.ids
	for len(ids.queue) > 0 {
		if st.deadline(ids.queue[0].time, st.Config.DuplicateWindow) > st.state.now {
			return
		}
		ids.dropOldest()
	}
	ids.seqs, ids.queue = nil, nil
}

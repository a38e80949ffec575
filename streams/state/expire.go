package state

import (
	"slices"
	"time"

	"shoal/streams/api"
)

const (
	maxJumps = 32
	maxTime  = Never - int64(365*24*time.Hour) // leaves room to give each message its own nanosecond
)

// jump records that the clock was set forward after the time at.
type jump struct{ at, by int64 }

// deadline returns the time at which something from the time t reaches the given age.
func (s *State) deadline(t int64, age time.Duration) int64 {
	due := later(t, int64(max(age, 0)))
	for i := len(s.jumps) - 1; i >= 0 && t <= s.jumps[i].at; i-- {
		due = later(due, s.jumps[i].by)
	}
	return due
}

// NextDue returns the time at which the state needs an entry, even an empty one, or [Never].
func (s *State) NextDue() int64 { return s.expiries.next().due }

// advance sets the time and removes everything that has expired.
func (s *State) advance(now, jumped int64) {
	if jumped > 0 {
		if s.jumps = append(s.jumps, jump{s.now, jumped}); len(s.jumps) > maxJumps {
			s.jumps[1].by = later(s.jumps[1].by, s.jumps[0].by) // errs toward late expiry
			s.jumps = s.jumps[1:]
		}
		for _, st := range s.streams {
			for _, t := range slices.Backward(slices.Clone(st.ttls.heap)) {
				st.ttls.set(t.key, later(t.due, jumped))
			}
			st.setTimers()
		}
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
	return st.state.deadline(st.ageTime, st.Config.MaxAge)
}

// isFrozen reports whether expiry and schedules are off. During a restore, a generated message would take the
// sequence of a restored one.
func (st *Stream) isFrozen() bool { return st.Config.Sealed || st.Config.IsRestoring() }

func (st *Stream) setTimers() {
	s := st.state
	due, firing := min(st.ageDue(), st.ttls.next().due), st.firings.next().due
	if st.isFrozen() {
		due, firing = Never, Never
	}
	if n := len(st.ids.queue); n > 0 { // publishes expire IDs too, so the timer only frees an idle stream's memory
		due = min(due, s.deadline(st.ids.queue[n-1].time, st.Config.DuplicateWindow))
	}
	s.expiries.set(st.ID, due)
	s.firings.set(st.ID, firing)
}

func (st *Stream) expire() {
	st.expireIDs()
	if st.isFrozen() {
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
			case st.state.deadline(m.time, st.Config.MaxAge) <= now:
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

func (st *Stream) expireIDs() {
	ids := &st.ids
	for len(ids.queue) > 0 {
		old := ids.queue[0]
		if st.state.deadline(old.time, st.Config.DuplicateWindow) > st.state.now {
			return
		}
		if ids.seqs[old.id] == old.seq {
			delete(ids.seqs, old.id)
		}
		ids.queue[0], ids.queue = msgID{}, ids.queue[1:]
	}
	ids.seqs, ids.queue = nil, nil
}

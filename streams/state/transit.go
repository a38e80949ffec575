package state

import (
	"maps"
	"slices"

	"shoal/streams/api"
)

// Phase is the role of a stream in a move between two states.
type Phase uint8

// A stream in any phase except Active is hidden. It refuses ordinary records, and its messages do not expire.
const (
	Active   Phase = iota
	Frozen         // the source, which no longer changes
	Incoming       // a partial copy
	Arrived        // a complete copy of a frozen source
)

// Transit describes a hidden stream.
type Transit struct {
	ID            uint64
	Account, Name string
	Created       int64
	Move          uint64 // grows with each attempt to move the stream
	Phase         Phase
}

// transit is the stored part of a Transit. It is zero in an active stream.
type transit struct {
	phase  Phase
	move   uint64
	pieces uint64 // number of imported pieces
}

func (t transit) isCopy() bool { return t.phase >= Incoming }

// IsHidden reports whether the stream is deleted, frozen, or a copy that is not active yet. A deleted stream
// reads as empty.
func (st *Stream) IsHidden() bool { return st.deleted || st.transit.phase != Active }

// Transits returns the hidden streams in the order of their creation.
func (s *State) Transits() (all []Transit) {
	if len(s.hidden) == 0 {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.hidden)) {
		st := s.hidden[id]
		all = append(all, Transit{id, st.Account, st.Config.Name, st.Created, st.transit.move, st.transit.phase})
	}
	return all
}

// identity is the same in all copies of a stream. It differs from that of an earlier stream with the same name.
type identity struct {
	account, name string
	created       int64
}

// in returns the oldest of the streams that has the identity, or nil.
func (id identity) in(streams map[uint64]*Stream) (found *Stream) {
	for _, st := range streams {
		if st.Created == id.created && st.Account == id.account && st.Config.Name == id.name && (found == nil || st.ID < found.ID) {
			found = st
		}
	}
	return found
}

// setTransit changes the phase. A copy counts only toward the total, because its account pays for the source.
func (st *Stream) setTransit(t transit) {
	s := st.state
	if st.transit = t; t.phase == Active {
		delete(s.hidden, st.ID)
	} else {
		s.hidden[st.ID] = st
	}
	from, to := st.usage[0], &Usage{Limit: -1}
	if !t.isCopy() && st.Account != "" {
		to = s.account(st.Account)
	}
	from.Streams, from.Bytes, from.Reserved = from.Streams-1, from.Bytes-st.bytes, from.Reserved-st.reserved()
	to.Streams, to.Bytes, to.Reserved = to.Streams+1, to.Bytes+st.bytes, to.Reserved+st.reserved()
	st.usage[0] = to
}

func (st *Stream) freeze(move uint64) Result {
	st.setTransit(transit{phase: Frozen, move: move})
	st.state.out.Changed = append(st.state.out.Changed, st)
	return Result{}
}

// settle activates or deletes a hidden stream, if it still is as the proposer saw it.
func (s *State) settle(id, move uint64, phase Phase, keep bool) Result {
	st := s.hidden[id]
	if st == nil || st.transit.move != move || st.transit.phase != phase || keep && phase == Incoming {
		return refuse(api.CodeStreamNotFound)
	}
	if st.touch(); !keep {
		return st.delete()
	}
	for _, other := range s.streams {
		if !other.IsHidden() && other.Account == st.Account && other.Config.Name == st.Config.Name {
			return refuse(api.CodeStreamNameInUse)
		}
	}
	if c := st.clock; c != nil && c.now <= s.now && slices.Equal(c.jumps, s.jumps) {
		st.clock = nil
	}
	st.setTransit(transit{})
	st.indexInterest()
	s.out.Changed = append(s.out.Changed, st)
	return Result{}
}

// putTransits ends a checkpoint with what moves have added to its streams, which is usually nothing.
func putTransits(b []byte, streams []*Stream) []byte {
	for _, st := range streams {
		if t := st.transit; t.phase != Active || st.clock != nil {
			if b = putBool(putUints(b, st.ID, uint64(t.phase), t.move, t.pieces), st.clock != nil); st.clock != nil {
				b = putJumps(putInt(b, st.clock.now), st.clock.jumps)
			}
		}
	}
	return b
}

func (d *decoder) transits(s *State) {
	for d.left() > 0 {
		st := s.streams[d.uint()]
		require(st != nil, "data after the checkpoint")
		if st.setTransit(transit{d.phase(), d.uint(), d.uint()}); d.bool() {
			st.clock = &clock{d.time(), d.jumps()}
		}
		st.setTimers()
	}
}

func (d *decoder) phase() Phase { return Phase(d.upTo(int(Arrived))) }

package state

import (
	"cmp"
	"slices"
	"time"
)

const (
	maxJumps = 32
	maxTime  = Never - int64(365*24*time.Hour) // leaves room to give each message its own nanosecond
)

// clock is the time of a state. A stream that comes from a state with a different clock keeps its own. So its
// timestamps do not go back, its messages keep their age, and the other streams are not affected.
type clock struct {
	now   int64 // Unix nanoseconds; never goes back
	jumps []jump
}

// jump records that the clock was set forward after the time at.
type jump struct{ at, by int64 }

func (c *clock) addJump(now, by int64) {
	if c.jumps = append(c.jumps, jump{max(c.now, now), by}); len(c.jumps) > maxJumps {
		c.jumps[1].by = later(c.jumps[1].by, c.jumps[0].by) // errs toward late expiry
		c.jumps = c.jumps[1:]
	}
}

// skip keeps a jump of the clock from aging messages. A copy follows the jumps of its source instead.
func (s *State) skip(by int64) {
	s.addJump(s.now, by)
	for _, st := range s.streams {
		if st.transit.isCopy() {
			continue
		}
		if st.clock != nil {
			st.clock.addJump(s.now, by)
		}
		if st.export != nil {
			st.export.jumped = later(st.export.jumped, by)
		}
		st.delayTTLs(by)
		st.setTimers()
	}
}

func (st *Stream) delayTTLs(by int64) {
	for _, t := range slices.Backward(slices.Clone(st.ttls.heap)) {
		st.ttls.set(t.key, later(t.due, by))
	}
}

func (st *Stream) ownClock() *clock { return cmp.Or(st.clock, &st.state.clock) }

// deadline returns the time at which something from the time t reaches the given age.
func (st *Stream) deadline(t int64, age time.Duration) int64 {
	due, jumps := later(t, int64(max(age, 0))), st.ownClock().jumps
	for i := len(jumps) - 1; i >= 0 && t <= jumps[i].at; i-- {
		due = later(due, jumps[i].by)
	}
	return due
}

// nextTime returns the time for a new message. Distinct times let a start time select one message.
func (st *Stream) nextTime() int64 {
	c := &st.state.clock
	if st.clock != nil && st.clock.now > c.now {
		c = st.clock
	}
	c.now++
	return c.now
}

func putJumps(b []byte, jumps []jump) []byte {
	b = putLen(b, len(jumps))
	for _, j := range jumps {
		b = putInt(putInt(b, j.at), j.by)
	}
	return b
}

func (d *decoder) jumps() (jumps []jump) {
	for range d.upTo(maxJumps) {
		jumps = append(jumps, jump{d.int(), d.int()})
	}
	return jumps
}

func (d *decoder) time() int64 {
	t := d.int()
	require(t >= 0 && t < maxTime+(Never-maxTime)/2, "invalid time")
	return t
}

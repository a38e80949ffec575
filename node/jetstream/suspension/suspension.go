package suspension

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"shoal/node/handover"
	"shoal/node/jetstream/intake"
)

// patience limits a suspension, so that clients get their responses before most of them give up.
const patience = 4 * time.Second

// Reasons for the end of a suspension.
var (
	ErrReleased = errors.New("a new process serves the streams")
	errFull     = fmt.Errorf("more than %d MiB arrived for the streams of an account while they paused; upgrade when publishers send less", intake.FullSize>>20)
	errLate     = errors.New("the streams cannot pause any longer; check the disk and the load of the machine, and try again")
)

// Suspension is the time in which the old process only holds messages. It ends by itself if it becomes too long or too
// large, and the upgrade then fails. Its methods are safe for concurrent use.
type Suspension struct {
	context.Context // ends with the suspension, and has the reason as its cause

	end       context.CancelCauseFunc
	intakes   map[string]*intake.Intake
	timer     *time.Timer
	isDecided atomic.Bool // it has given up, or it no longer may
}

// New makes the intakes hold their messages. The caller releases or closes them after the end.
func New(intakes map[string]*intake.Intake) *Suspension {
	s := &Suspension{intakes: intakes}
	s.Context, s.end = context.WithCancelCause(context.Background())
	s.timer = time.AfterFunc(patience, func() { s.GiveUp(errLate) })
	for _, in := range intakes {
		in.Hold(func() { s.GiveUp(errFull) })
	}
	return s
}

// GiveUp ends the suspension and reports true, unless it has given up before or Held was called.
func (s *Suspension) GiveUp(reason error) bool {
	if s.isDecided.Swap(true) {
		return false
	}
	s.end(reason)
	return true
}

// End ends the suspension in any case. Only the first reason counts.
func (s *Suspension) End(reason error) {
	s.timer.Stop()
	s.isDecided.Store(true)
	s.end(reason)
}

// Held encodes the held messages for [Heir.Inherit], or else the reason for the end. It may be called once.
func (s *Suspension) Held() []byte {
	if s.isDecided.Swap(true) {
		<-s.Done()
		return handover.Marshal(&held{Failure: context.Cause(s).Error()})
	}
	h := held{Messages: map[string][]byte{}}
	for account, in := range s.intakes {
		if data := in.Held(); len(data) > 0 {
			h.Messages[account] = data
		}
	}
	return handover.Marshal(&h)
}

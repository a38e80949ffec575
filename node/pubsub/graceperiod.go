package pubsub

import (
	"runtime"
	"sync/atomic"
	"time"
)

// gracePeriod waits for the readers that are in a critical section, as in read-copy-update.
//
// A reader enters a session's senders before it renders a message for it, and leaves when the message
// is sent. An unsubscribing client waits for them before the acknowledgement. So their messages arrive
// in order, a queue group loses none, and nothing arrives afterwards.
//
// Readers are counted per epoch. wait starts a new epoch, so that later readers do not prolong it. It
// does so twice, because a reader may have loaded the epoch just before it ended.
type gracePeriod struct {
	epoch   atomic.Uint32
	readers [2]atomic.Int32 // indexed by the lowest bit of the epoch
}

// enter registers a reader. The reader must check the index afterwards.
func (g *gracePeriod) enter() (epoch uint32) {
	epoch = g.epoch.Load() & 1
	g.readers[epoch].Add(1)
	return epoch
}

// leave undoes enter.
func (g *gracePeriod) leave(epoch uint32) { g.readers[epoch].Add(-1) }

// wait returns when all readers that entered before the call have left. Only one goroutine may wait, and it
// must not be registered as a sender anywhere.
func (g *gracePeriod) wait() {
	const maxSpins = 50
	if g.readers[0].Load() == 0 && g.readers[1].Load() == 0 {
		return
	}
	for range 2 {
		old := (g.epoch.Add(1) - 1) & 1
		for spin := 0; g.readers[old].Load() != 0; spin++ {
			if spin < maxSpins {
				runtime.Gosched()
			} else {
				time.Sleep(50 * time.Microsecond)
			}
		}
	}
}

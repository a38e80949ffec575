package transport

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// largeArrival is the number of bytes of a message from which on the rest of it is read only if there is room.
	largeArrival = 64 << 10
	// arrivalPause is how long a client that has room may send nothing while others wait for it.
	arrivalPause = 3 * time.Second
	// arrivalCheck is how often those who wait look whether somebody has to give way.
	arrivalCheck = 100 * time.Millisecond
)

// arrivals bounds the memory of large messages that have not arrived as a whole. A client gets room for all of a message
// before more of it is read. So a client that has room can finish, and the others wait for their turn.
type arrivals struct {
	budget *pendingBudget
	pause  time.Duration

	mu     sync.Mutex // guards the rest; a leaf
	taken  int        // bytes
	inside map[*Conn]arrival
	queue  []queuedArrival // who came first is first
}

// arrival is a message that has room.
type arrival struct {
	size  int // of the buffer that it needs
	since time.Time
}

type queuedArrival struct {
	conn *Conn
	size int
	turn chan struct{} // closed when there is room
}

func (a *arrivals) init(budget *pendingBudget, pause time.Duration) {
	a.budget, a.pause, a.inside = budget, pause, make(map[*Conn]arrival)
}

// makeRoom is called before the rest of a large message is read, and waits until there is room for it. An error says that
// the connection is to end.
func (c *Conn) makeRoom(want int) error {
	need := max(len(c.in.unread())+1, want)
	size := largeArrival
	for size < need {
		size *= 4 // as inbound does
	}
	c.hasRoom = true
	turn := c.engine.arrivals.enter(c, size)
	if turn == nil {
		return nil
	}
	c.in.wait()
	tick := time.NewTicker(arrivalCheck)
	defer tick.Stop()
	for {
		select {
		case <-turn:
			return nil
		case now := <-tick.C:
			c.heard.Store(now.UnixNano()) // it is the node that does not read
			if c.ending.Load() != nil {
				return os.ErrDeadlineExceeded // as from a read
			}
			c.engine.arrivals.endStalled(now)
		}
	}
}

// leaveRoom gives others the room that the connection has or waits for.
func (c *Conn) leaveRoom() {
	if c.hasRoom {
		c.hasRoom = false
		c.engine.arrivals.leave(c)
	}
}

// enter returns nil if there is room, or else what is closed when there is.
func (a *arrivals) enter(c *Conn, size int) (turn chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.queue) == 0 && a.fits(size) {
		a.admit(c, size)
		return nil
	}
	turn = make(chan struct{})
	a.queue = append(a.queue, queuedArrival{c, size, turn})
	return turn
}

func (a *arrivals) leave(c *Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, ok := a.inside[c]; ok {
		a.taken -= m.size
		delete(a.inside, c)
	} else {
		a.queue = slices.DeleteFunc(a.queue, func(q queuedArrival) bool { return q.conn == c })
	}
	for len(a.queue) > 0 && a.fits(a.queue[0].size) {
		q := a.queue[0]
		a.queue = slices.Delete(a.queue, 0, 1)
		a.admit(q.conn, q.size)
		close(q.turn)
	}
}

// fits reports whether there is room for so many bytes: half as much as may wait for receivers, or one message of any size.
func (a *arrivals) fits(size int) bool {
	return a.taken == 0 || int64(a.taken+size) <= a.budget.limit.Load()/2
}

// bytes returns how much room is taken.
func (a *arrivals) bytes() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return int64(a.taken)
}

func (a *arrivals) admit(c *Conn, size int) {
	a.taken += size
	a.inside[c] = arrival{size, time.Now()}
}

// endStalled ends the connections that keep room from others: those that have paused, and those that need longer for their
// message than they might take to read it.
func (a *arrivals) endStalled(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c, m := range a.inside {
		took := now.Sub(m.since)
		silent := min(took, now.Sub(time.Unix(0, c.heard.Load())))
		if silent > a.pause || took > c.writeDeadline()*time.Duration(1+m.size/maxDrainWrite) {
			c.End(&Ending{
				Reason: ReasonSlowPublisher,
				Err:    fmt.Errorf("after %v a message has not arrived as a whole, and others wait for its memory", took.Round(time.Millisecond)),
			})
		}
	}
}

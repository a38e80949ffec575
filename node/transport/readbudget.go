package transport

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// largeMessage is the number of unread bytes from which the reader needs a reservation to read on.
	largeMessage = 64 << 10
	// defaultMaxPause is the default of Options.MaxPause.
	defaultMaxPause = 3 * time.Second
	// stallCheckInterval is how often a waiting reader checks for stalled reservations.
	stallCheckInterval = 100 * time.Millisecond
)

// readBudget limits the memory of large messages that are still arriving. A reader reserves memory for a
// whole message before it reads on. So a reader with a reservation can always finish, and other readers wait
// in a queue.
type readBudget struct {
	pending  *pendingBudget
	maxPause time.Duration

	mu       sync.Mutex // guards the rest; a leaf
	reserved int        // sum of all reservations, in bytes
	granted  map[*Conn]reservation
	queue    []waitingReader // first in, first out
}

// reservation is the memory granted to one message.
type reservation struct {
	size  int // buffer size in bytes
	since time.Time
}

type waitingReader struct {
	conn *Conn
	size int
	turn chan struct{} // closed when the memory is granted
}

func (b *readBudget) init(budget *pendingBudget, pause time.Duration) {
	b.pending, b.maxPause, b.granted = budget, pause, make(map[*Conn]reservation)
}

// reserveMemory waits until there is memory for the rest of a large message. It returns an error if the
// connection ends meanwhile.
func (c *Conn) reserveMemory(want int) error {
	need := max(len(c.in.unread())+1, want)
	size := largeMessage
	for size < need {
		size *= 4 // inbound grows by the same factor
	}
	c.hasReservation = true
	turn := c.engine.readBudget.reserve(c, size)
	if turn == nil {
		return nil
	}
	c.in.beforeWait()
	tick := time.NewTicker(stallCheckInterval)
	defer tick.Stop()
	for {
		c.resting.Store(true)
		select {
		case <-turn:
			return c.Pass()
		case now := <-tick.C:
			if err := c.Pass(); err != nil {
				return err
			}
			c.lastInput.Store(now.UnixNano()) // the peer is not silent: this node has stopped reading
			if c.ending.Load() != nil {
				return os.ErrDeadlineExceeded // the error of an interrupted read
			}
			c.engine.readBudget.endStalled(now)
		}
	}
}

// releaseReservation releases the connection's reservation, or its place in the queue.
func (c *Conn) releaseReservation() {
	if c.hasReservation {
		c.hasReservation = false
		c.engine.readBudget.release(c)
	}
}

// reserve returns nil if it grants the memory at once. Otherwise it returns a channel that is closed at the
// grant.
func (b *readBudget) reserve(c *Conn, size int) (turn chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 0 && b.fits(size) {
		b.grant(c, size)
		return nil
	}
	turn = make(chan struct{})
	b.queue = append(b.queue, waitingReader{c, size, turn})
	return turn
}

func (b *readBudget) release(c *Conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m, ok := b.granted[c]; ok {
		b.reserved -= m.size
		delete(b.granted, c)
	} else {
		b.queue = slices.DeleteFunc(b.queue, func(q waitingReader) bool { return q.conn == c })
	}
	for len(b.queue) > 0 && b.fits(b.queue[0].size) {
		q := b.queue[0]
		b.queue = slices.Delete(b.queue, 0, 1)
		b.grant(q.conn, q.size)
		close(q.turn)
	}
}

// fits reports whether size more bytes can be reserved. The limit is half the pending budget, or one message
// of any size.
func (b *readBudget) fits(size int) bool {
	return b.reserved == 0 || int64(b.reserved+size) <= b.pending.limit.Load()/2
}

// bytes returns the number of reserved bytes.
func (b *readBudget) bytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(b.reserved)
}

func (b *readBudget) grant(c *Conn, size int) {
	b.reserved += size
	b.granted[c] = reservation{size, time.Now()}
}

// endStalled ends connections that hold a reservation for too long: they have paused, or they send their
// message more slowly than the write deadline would let them receive it.
func (b *readBudget) endStalled(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c, m := range b.granted {
		took := now.Sub(m.since)
		silent := min(took, now.Sub(time.Unix(0, c.lastInput.Load())))
		if silent > b.maxPause || took > c.writeDeadline()*time.Duration(1+m.size/maxDrainWrite) {
			c.End(&Ending{
				Reason: ReasonSlowPublisher,
				Err:    fmt.Errorf("a message is still incomplete after %v, and other clients wait for its memory", took.Round(time.Millisecond)),
			})
		}
	}
}

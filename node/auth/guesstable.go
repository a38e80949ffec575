package auth

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"
)

// An address may send a burst of ten wrong clear-text passwords per user, and then ten per second. Legitimate
// clients of that user at that address log in within seconds. Other users are not delayed.
const (
	clearTextBurst    = 10
	clearTextInterval = time.Second / 10 // how long a wrong password counts
)

// guessTable counts wrong passwords per user and address. A digest of both selects the counters. So no entry
// is ever evicted, and unknown users are treated like known ones. Each limiter has two counters: a collision
// rarely fills one, and very rarely both.
type guessTable struct {
	start    time.Time
	counters []counter

	// turns make checking a limit and counting a failure one step. A user's digest selects the lock.
	turns [256]sync.Mutex
}

func newGuessTable() guessTable {
	return guessTable{start: time.Now(), counters: make([]counter, 1<<16)}
}

// lock keeps out other guesses for the same user and address. Otherwise they could all pass the limit before
// the first is counted.
func (t *guessTable) lock(user digest) (unlock func()) {
	mu := &t.turns[user[0]]
	mu.Lock()
	return mu.Unlock
}

// limiters returns the two limiters for the digest of a user and an address.
func (t *guessTable) limiters(user digest) (regular, reserve guessLimiter) {
	at := func(i int) *counter { return &t.counters[binary.BigEndian.Uint16(user[2*i:])] }
	return guessLimiter{t.start, at(0), at(1)}, guessLimiter{t.start, at(2), at(3)}
}

// guessLimiter limits the wrong passwords of one user at one address.
type guessLimiter struct {
	start time.Time
	a, b  *counter
}

// isFull reports whether the limit is reached.
func (l guessLimiter) isFull() bool {
	now := time.Since(l.start)
	return isFull(l.a.Load(), now) && isFull(l.b.Load(), now)
}

// add counts a wrong password.
func (l guessLimiter) add() {
	now := time.Since(l.start)
	l.a.add(now)
	l.b.add(now)
}

// counter is a leaky bucket. It stores the time when it will be empty, in nanoseconds since guessTable.start.
type counter struct{ atomic.Int64 }

func isFull(end int64, now time.Duration) bool {
	return time.Duration(end)-now > (clearTextBurst-1)*clearTextInterval
}

// add counts a wrong password, unless the counter is full.
func (c *counter) add(now time.Duration) {
	for {
		end := c.Load()
		if isFull(end, now) || c.CompareAndSwap(end, max(end, int64(now))+int64(clearTextInterval)) {
			return
		}
	}
}

package transport

import (
	"errors"
	"os"
	"time"
)

// rearm clears the read deadline, and reports whether the reader should continue.
func (c *Conn) rearm() bool {
	c.sock.nc.SetReadDeadline(time.Time{})
	return c.ending.Load() == nil // End stores the ending before it sets the deadline
}

// Await reads more input, waiting at most d. A timeout is not an error.
func (c *Conn) Await(d time.Duration) error {
	c.sock.nc.SetReadDeadline(time.Now().Add(d))
	if e := c.ending.Load(); e != nil {
		return e
	}
	if err := c.in.fill(); err != nil && !isTimeout(err) {
		return err
	}
	if !c.rearm() {
		return c.ending.Load()
	}
	return nil
}

// CheckSilence leads to a call of [Owner.Silent] if the peer has sent nothing for interval. An alarm calls it
// when PINGs go unanswered. The answers may still be in the socket, so the reader polls it first. WebSocket
// and compressed streams cannot be polled; they get one more interval instead.
func (c *Conn) CheckSilence(now time.Time, interval time.Duration) {
	lastInput, at := c.lastInput.Load(), now.UnixNano()
	if at-lastInput < int64(interval) {
		return
	}
	before := c.silentSince.Swap(at)
	switch {
	case c.ending.Load() != nil:
	case c.sock.codec == nil && c.sock.ws == nil:
		c.Wake()
	case before > lastInput:
		c.owner.Silent()
	}
}

// lookForInput runs a pending silence check in the woken reader. It reports whether new bytes were read.
func (c *Conn) lookForInput() (hasInput bool, err error) {
	since := c.silentSince.Swap(0)
	if since == 0 {
		return false, nil
	}
	_, err = c.readBriefly(c.fillAtGate)
	if err != nil && !isTimeout(err) {
		return false, err
	}
	if err != nil && c.lastInput.Load() < since {
		c.owner.Silent()
	}
	if !c.rearm() {
		return false, c.ending.Load()
	}
	return err == nil, nil
}

// readBriefly reads more input, waiting in fill for at most lingerTime. It returns the time waited, which is 0 if input
// was ready.
func (c *Conn) readBriefly(fill func() error) (waited time.Duration, err error) {
	if err := c.poll(); !isTimeout(err) {
		return 0, err
	}
	began := time.Now()
	c.sock.nc.SetReadDeadline(began.Add(lingerTime))
	err = fill()
	waited = min(time.Since(began), lingerTime) // scheduling delay does not count against the peer
	if isTimeout(err) {
		err = c.poll() // on a busy machine the deadline can pass before the first read
	}
	return waited, err
}

// poll reads without waiting. It returns a timeout if there is no input or the stream cannot be polled.
func (c *Conn) poll() error {
	if !c.sock.setBlocking(false) {
		return os.ErrDeadlineExceeded
	}
	c.sock.nc.SetReadDeadline(time.Time{})
	err := c.in.fill()
	c.sock.setBlocking(true)
	return err
}

// ErrWoken is returned by [Conn.Fill] when [Conn.Wake] interrupts the wait and there is no new input.
var ErrWoken = errors.New("transport: the reader was woken")

// Fill waits for input and appends it to the unread bytes. want is the full size of the incomplete operation,
// or 0 if that is unknown. For a large operation, Fill first waits for memory.
func (c *Conn) Fill(want int) error {
	var err error
	if len(c.in.unread()) >= largeMessage && !c.hasReservation && !c.limits.Load().Patient {
		err = c.reserveMemory(want)
	}
	if err == nil {
		err = c.fillAtGate()
	}
	if err == nil || !isTimeout(err) || !c.rearm() {
		return err
	}
	if hasInput, err := c.lookForInput(); hasInput || err != nil {
		return err
	}
	return ErrWoken
}

// fillAtGate reads, and waits while the engine is frozen. A plain socket stops before the read, so its input stays in
// the kernel. Other streams stop after it, because a relay passes on their unread bytes.
func (c *Conn) fillAtGate() error {
	if c.skipsGate {
		return c.in.fill()
	}
	for {
		if c.NeedsRelay() {
			c.resting.Store(true)
		} else {
			c.sock.gated = c
		}
		err := c.in.fill()
		if c.sock.gated = nil; !c.resting.Load() {
			return err
		}
		if stop := c.Pass(); stop != nil {
			if r := c.relay.Load(); r != nil && err != errFrozen {
				r.readErr = err
			}
			return stop
		}
		if err != errFrozen {
			return err
		}
	}
}

// Unread returns the bytes that were read and not yet consumed. They are valid until the next read.
func (c *Conn) Unread() []byte { return c.in.unread() }

// Advance consumes the first n unread bytes.
func (c *Conn) Advance(n int) { c.in.advance(n) }

// Wake interrupts the reader's wait. Any goroutine may call it.
func (c *Conn) Wake() {
	c.sock.nc.SetReadDeadline(time.Unix(1, 0))
}

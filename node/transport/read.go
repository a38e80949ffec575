package transport

import (
	"errors"
	"os"
	"time"
)

// rearm makes a reader whose wait was ended wait again, unless the connection is to end.
func (c *Conn) rearm() bool {
	c.sock.nc.SetReadDeadline(time.Time{})
	return c.ending.Load() == nil // end sets the reason before the deadline
}

// Await waits until more has been received, but no longer than d.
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

// CheckSilence is called by the alarm of a connection whose other side has not answered its PINGs. That may be
// because this node has not yet read the answers, so the reader looks whether there is anything before
// the connection ends. Some streams cannot be looked at: they have another interval to show something.
func (c *Conn) CheckSilence(now time.Time, interval time.Duration) {
	heard, at := c.heard.Load(), now.UnixNano()
	if at-heard < int64(interval) {
		return
	}
	before := c.doubted.Swap(at)
	switch {
	case c.ending.Load() != nil:
	case c.sock.codec == nil && c.sock.frames == nil:
		c.Wake()
	case before > heard:
		c.owner.Silent()
	}
}

// lookForInput has the reader, which was woken, look whether anything has come if there is doubt about that. It
// reports whether there is something to carry out.
func (c *Conn) lookForInput() (came bool, err error) {
	since := c.doubted.Swap(0)
	if since == 0 {
		return false, nil
	}
	_, err = c.hear()
	if err != nil && !isTimeout(err) {
		return false, err
	}
	if err != nil && c.heard.Load() < since {
		c.owner.Silent()
	}
	if !c.rearm() {
		return false, c.ending.Load()
	}
	return err == nil, nil
}

// hear waits for more from the other side, but not for long, and returns how long: nothing if it is there
// already.
func (c *Conn) hear() (waited time.Duration, err error) {
	if err := c.look(); !isTimeout(err) {
		return 0, err
	}
	began := time.Now()
	c.sock.nc.SetReadDeadline(began.Add(lingerTime))
	err = c.in.fill()
	waited = min(time.Since(began), lingerTime) // a reader whose turn comes late has not waited for the other side
	if isTimeout(err) {
		err = c.look() // on a busy machine the time can be up before the socket was looked at
	}
	return waited, err
}

// look reads what has come, without waiting. Of a stream that can only wait it says that nothing has.
func (c *Conn) look() error {
	if !c.sock.wait(false) {
		return os.ErrDeadlineExceeded
	}
	c.sock.nc.SetReadDeadline(time.Time{})
	err := c.in.fill()
	c.sock.wait(true)
	return err
}

// ErrWoken is returned by [Conn.Fill] when [Conn.Wake] interrupts the wait and no bytes have come.
var ErrWoken = errors.New("transport: the reader was woken")

// Fill waits for bytes and appends them to the unread ones. want is the size of the operation that the unread
// bytes begin, or 0 if that is unknown: a large one first waits for memory.
func (c *Conn) Fill(want int) error {
	var err error
	if len(c.in.unread()) >= largeArrival && !c.hasRoom && !c.limits.Load().Patient {
		err = c.makeRoom(want)
	}
	if err == nil {
		err = c.in.fill()
	}
	if err == nil || !isTimeout(err) || !c.rearm() {
		return err
	}
	if came, err := c.lookForInput(); came || err != nil {
		return err
	}
	return ErrWoken
}

// Unread returns the bytes that were read and not yet consumed. They are valid until the next read.
func (c *Conn) Unread() []byte { return c.in.unread() }

// Advance consumes the first n unread bytes.
func (c *Conn) Advance(n int) { c.in.advance(n) }

// Wake interrupts the reader's wait. Any goroutine may call it.
func (c *Conn) Wake() {
	if !c.detached.Load() {
		c.sock.nc.SetReadDeadline(time.Unix(1, 0))
	}
}

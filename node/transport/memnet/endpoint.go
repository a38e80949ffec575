package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// guard is a lock with a condition variable whose waits can time out.
type guard struct {
	mu      sync.Mutex    // guards changed and the fields that the guard's owner names; a leaf
	changed chan struct{} // closed at the next change; nil if no goroutine waits
}

// update calls f with the lock held, and wakes all waiting goroutines.
func (g *guard) update(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
	g.wake()
}

// wake wakes all waiting goroutines. The caller holds the lock.
func (g *guard) wake() {
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}

// await calls try with the lock held, again after each change, until it reports done or an error. It fails once
// *deadline has passed, which may change during the wait. A zero deadline never passes.
func (g *guard) await(deadline *time.Time, try func() (done bool, err error)) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for {
		if !deadline.IsZero() && time.Until(*deadline) <= 0 {
			return os.ErrDeadlineExceeded
		}
		if done, err := try(); done || err != nil {
			return err
		}
		var timeout <-chan time.Time
		if !deadline.IsZero() {
			timeout = time.After(time.Until(*deadline))
		}
		if g.changed == nil {
			g.changed = make(chan struct{})
		}
		changed := g.changed
		g.mu.Unlock()
		select {
		case <-changed:
		case <-timeout:
		}
		g.mu.Lock()
	}
}

// endpoint is the state that connections, listeners and packet connections have in common.
type endpoint struct {
	*guard                      // guards the rest
	readDeadline, writeDeadline time.Time
	closed                      bool
}

// whileOpen is update, except that it fails on a closed endpoint.
func (e *endpoint) whileOpen(f func()) error {
	err := net.ErrClosed
	e.update(func() {
		if !e.closed {
			err = nil
			f()
		}
	})
	return err
}

// close clears the deadlines, so that later calls report the closed endpoint and not a timeout.
func (e *endpoint) close() error {
	return e.whileOpen(func() { e.closed, e.readDeadline, e.writeDeadline = true, time.Time{}, time.Time{} })
}

func (e *endpoint) SetDeadline(t time.Time) error {
	return e.whileOpen(func() { e.readDeadline, e.writeDeadline = t, t })
}

func (e *endpoint) SetReadDeadline(t time.Time) error {
	return e.whileOpen(func() { e.readDeadline = t })
}

func (e *endpoint) SetWriteDeadline(t time.Time) error {
	return e.whileOpen(func() { e.writeDeadline = t })
}

// opError wraps err as package net does. It returns nil and [io.EOF] unchanged.
func opError(op string, addr net.Addr, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: addr.Network(), Addr: addr, Err: err}
}

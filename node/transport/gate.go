package transport

import (
	"errors"
	"sync"
	"sync/atomic"
)

// ErrMoved is returned to the reader of a connection that another process serves now. It calls [Conn.FinishReading].
var ErrMoved = errors.New("transport: the connection has moved to another process")

// errFrozen sends a reader from the socket back to the gate.
var errFrozen = errors.New("transport: the engine is frozen")

// gate stops all readers without waking the idle ones.
//
// A reader marks itself as resting before it waits for input. Before it works again, it removes the mark and then
// looks at frozen. So a reader that is seen resting while frozen is set does no more work.
type gate struct {
	frozen atomic.Bool
	// unreadDue maps a *Conn to a channel that signals its unread bytes. A field would enlarge every connection.
	unreadDue sync.Map

	mu      sync.Mutex // guards retired and the changes of frozen
	changed sync.Cond
	retired bool // the engine will not thaw
}

// Freeze stops the alarms, and stops each reader at the end of its batch. [Conn.IsResting] tells when that is.
func (e *Engine) Freeze() { e.setFrozen(true) }

// Thaw undoes Freeze.
func (e *Engine) Thaw() { e.setFrozen(false) }

// IsFrozen reports whether readers must stop.
func (e *Engine) IsFrozen() bool { return e.gate.frozen.Load() }

func (e *Engine) setFrozen(on bool) {
	e.Alarms.setPaused(on)
	e.gate.mu.Lock()
	defer e.gate.mu.Unlock()
	e.gate.frozen.Store(on)
	e.gate.changed.Broadcast()
}

// Retire keeps the engine frozen for good. It lets the readers go whose connections have moved or are ending. Call it
// again when there are more of those.
func (e *Engine) Retire() {
	e.gate.mu.Lock()
	defer e.gate.mu.Unlock()
	e.gate.retired = true
	e.gate.changed.Broadcast()
}

// IsResting reports whether the reader waits for input or for the engine to thaw.
func (c *Conn) IsResting() bool { return c.resting.Load() }

// tryWork ends the reader's rest, unless the engine is frozen.
func (c *Conn) tryWork() bool {
	if c.resting.Load() {
		c.resting.Store(false)
	}
	if c.engine.IsFrozen() || c.moved.Load() {
		c.resting.Store(true)
		return false
	}
	return true
}

// Pass makes the reader wait while the engine is frozen. It returns [ErrMoved] or the connection's ending if the
// engine retires instead.
func (c *Conn) Pass() error {
	for !c.tryWork() {
		if err := c.awaitThaw(); err != nil {
			return err
		}
	}
	return nil
}

// Rest marks the reader as resting while it runs f, and then calls Pass.
func (c *Conn) Rest(f func()) error {
	c.resting.Store(true)
	f()
	return c.Pass()
}

func (c *Conn) awaitThaw() error {
	g := &c.engine.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	for {
		switch {
		case c.moved.Load():
			return ErrMoved
		case g.retired && c.Ending() != nil:
			return c.Ending()
		case !g.frozen.Load():
			return nil
		}
		g.changed.Wait()
	}
}

// SkipGate lets the reader go on while the engine is frozen, or ends that. Only the reader may call it once it runs.
func (c *Conn) SkipGate(on bool) { c.skipsGate = on }

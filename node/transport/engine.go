package transport

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

// Options configure an [Engine].
type Options struct {
	// PendingBudget limits the memory of all backlogs together, in bytes.
	PendingBudget int
	// OpenFiles is the number of files that the process may open; 0 is no limit.
	OpenFiles int
	// Trace passes all sent bytes to [Owner.Sending].
	Trace bool

	// WideFanOut is the number of receivers from which extra goroutines write a batch; 0 is 2,048.
	WideFanOut int
	// MaxPause is how long a client may pause within a large message while others wait for its memory; 0 is 3 s.
	MaxPause time.Duration
}

// Engine holds the resources that all connections of a node share: buffers, the memory budget, alarms and
// goroutines.
type Engine struct {
	// Alarms serves all connections. The owner of the engine calls [Alarms.Run].
	Alarms *Alarms
	// Goroutines counts all goroutines that serve connections. The owner of the engine waits for them.
	Goroutines sync.WaitGroup

	trace      atomic.Bool
	openFiles  atomic.Int64
	wideFanOut int

	buffers    bufferPool
	budget     pendingBudget
	readBudget readBudget
	shedder    shedder
	gate       gate
	outOfFiles atomic.Bool  // only the spare file descriptors are left
	lingering  atomic.Int64 // number of connections that linger after an error
	readUntil  atomic.Int64 // the deadline of ReadRest in Unix nanoseconds; 0 is none
}

// NewEngine returns an engine. clients lists the connections that may be cut when the budget is used up, each
// with the name of its account.
func NewEngine(o Options, clients iter.Seq2[*Conn, string]) (*Engine, error) {
	switch {
	case o.PendingBudget <= 0:
		return nil, fmt.Errorf("transport: PendingBudget is %d, it must be positive", o.PendingBudget)
	case o.WideFanOut < 0:
		return nil, fmt.Errorf("transport: WideFanOut is %d, it must not be negative", o.WideFanOut)
	case o.MaxPause < 0:
		return nil, fmt.Errorf("transport: MaxPause is %v, it must not be negative", o.MaxPause)
	case clients == nil:
		return nil, errors.New("transport: clients is nil")
	}
	e := &Engine{Alarms: newAlarms(), wideFanOut: cmp.Or(o.WideFanOut, defaultWideFanOut), shedder: shedder{clients: clients}}
	e.gate.changed.L = &e.gate.mu
	e.readBudget.init(&e.budget, cmp.Or(o.MaxPause, defaultMaxPause))
	e.Reload(o)
	return e, nil
}

// Reload applies PendingBudget, OpenFiles and Trace. The other options cannot change.
func (e *Engine) Reload(o Options) {
	e.budget.limit.Store(int64(o.PendingBudget))
	e.openFiles.Store(int64(o.OpenFiles))
	e.trace.Store(o.Trace)
}

// Tracing reports whether the option Trace is set.
func (e *Engine) Tracing() bool { return e.trace.Load() }

// OutOfFiles reports whether the process has no file descriptor left for another connection.
func (e *Engine) OutOfFiles() bool { return e.outOfFiles.Load() }

// Memory returns the bytes held for slow receivers, and those held for large messages that are still arriving.
func (e *Engine) Memory() (pending, arriving int64) {
	return e.budget.bytes.Load(), e.readBudget.bytes()
}

// SetReadRestDeadline sets the time at which [Conn.ReadRest] stops for all connections.
func (e *Engine) SetReadRestDeadline(t time.Time) { e.readUntil.Store(t.UnixNano()) }

func (e *Engine) hasTimeToRead() bool {
	until := e.readUntil.Load()
	return until == 0 || time.Now().UnixNano() < until
}

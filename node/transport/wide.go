package transport

import (
	"runtime"
	"sync"
)

// defaultWideFanOut is the default of Options.WideFanOut. This many writes take tens of milliseconds, and
// would delay the publisher's PONG.
const defaultWideFanOut = 2048

// wideFlush writes one reader's batch to very many receivers in separate goroutines. The reader queues the
// bytes, which keeps them in order, and continues. Before its next wide batch it waits for the previous one,
// so that it cannot outrun the writes.
type wideFlush struct {
	wg    sync.WaitGroup
	conns []*Conn // the connections whose queues this flush writes
}

// start waits for the previous flush and prepares the next.
func (f *wideFlush) start() {
	f.wg.Wait()
	f.conns = f.conns[:0]
}

// add queues b for c and returns the backlog.
func (f *wideFlush) add(c *Conn, b *Buffer) (backlog int) {
	backlog, isWriter := c.sendLater(b, true)
	if isWriter {
		f.conns = append(f.conns, c)
	}
	return backlog
}

// run starts the writing goroutines, one for every two CPUs.
func (f *wideFlush) run(e *Engine) {
	workers := max(1, runtime.GOMAXPROCS(0)/2)
	share := (len(f.conns) + workers - 1) / workers
	for rest := f.conns; len(rest) > 0; {
		part := rest[:min(share, len(rest))]
		rest = rest[len(part):]
		f.wg.Add(1)
		e.Goroutines.Go(func() {
			defer f.wg.Done()
			for _, c := range part {
				c.writeQueued()
			}
			clear(part) // the slice is long-lived and must not keep connections alive
		})
	}
}

package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"
)

// maxServeTime is how long the serve callback may take for one connection. It never waits for the peer.
const maxServeTime = 5 * time.Second

// Acceptor runs an accept loop, and lets other goroutines check that the loop is not stuck.
type Acceptor struct {
	busySince atomic.Int64 // start of the current serve call in Unix nanoseconds; 0 if there is none
}

func (a *Acceptor) begin() { a.busySince.Store(time.Now().UnixNano()) }

func (a *Acceptor) end() { a.busySince.Store(0) }

// Stuck reports whether the current serve call has taken too long.
func (a *Acceptor) Stuck(now time.Time) bool {
	since := a.busySince.Load()
	return since != 0 && now.UnixNano()-since > int64(maxServeTime)
}

// Run passes accepted connections to serve until the listener is closed. It retries after errors, with
// backoff. kind names the connections in the log.
func (a *Acceptor) Run(ctx context.Context, listener net.Listener, log *slog.Logger, kind string, serve func(net.Conn)) {
	const maxPause = time.Second
	pause := time.Duration(0)
	for {
		nc, err := listener.Accept()
		if err == nil {
			pause = 0
			a.begin()
			serve(nc)
			a.end()
			continue
		}
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		pause = min(max(2*pause, 10*time.Millisecond), maxPause)
		log.Error("Cannot accept a "+kind+", will try again", "error", err, "after", pause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

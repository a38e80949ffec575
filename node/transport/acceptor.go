package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"
)

// longVisit is how long greeting one connection may take, which never waits for its other side.
const longVisit = 5 * time.Second

// Acceptor is what can be seen from outside of a goroutine that accepts connections.
type Acceptor struct {
	opened atomic.Int64 // when the greeting under way has begun, in nanoseconds; 0 if there is none
}

func (d *Acceptor) begin() { d.opened.Store(time.Now().UnixNano()) }

func (d *Acceptor) end() { d.opened.Store(0) }

// Stuck reports whether the goroutine is stuck in greeting somebody.
func (d *Acceptor) Stuck(now time.Time) bool {
	opened := d.opened.Load()
	return opened != 0 && now.UnixNano()-opened > int64(longVisit)
}

// Run hands connections to serve until the listener is closed.
func (d *Acceptor) Run(ctx context.Context, listener net.Listener, log *slog.Logger, whom string, serve func(net.Conn)) {
	const maxPause = time.Second
	pause := time.Duration(0)
	for {
		nc, err := listener.Accept()
		if err == nil {
			pause = 0
			d.begin()
			serve(nc)
			d.end()
			continue
		}
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		pause = min(max(2*pause, 10*time.Millisecond), maxPause)
		log.Error("Cannot accept a "+whom+", will try again", "error", err, "after", pause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

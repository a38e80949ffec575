package upgrade

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// HTTPConns counts the connections of an HTTP server, so that the old process can finish them. [http.Server.Shutdown]
// would drop a connection whose request has not arrived yet.
type HTTPConns struct{ open atomic.Int64 }

// Track is the ConnState callback of [http.Server].
func (c *HTTPConns) Track(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		c.open.Add(1)
	case http.StateClosed, http.StateHijacked:
		c.open.Add(-1)
	}
}

// Wait returns when no connection is open, after timeout, or when ctx ends.
func (c *HTTPConns) Wait(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for c.open.Load() > 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
}

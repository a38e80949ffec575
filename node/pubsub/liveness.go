package pubsub

import (
	"context"
	"time"

	"shoal/node/pubsub/pings"
)

// frozenAfter is the silence after a PING, beyond the usual delay, at which round trips stop waiting for a peer.
const frozenAfter = 500 * time.Millisecond

func (c *Session) checkPing(now time.Time, busy bool, interval time.Duration, maxOut int) {
	switch v := c.liveness.Tick(now, busy, maxOut); {
	case v == pings.Stale:
		c.CheckSilence(now, interval)
	case v == pings.Due && c.isRoute:
		c.route.SendPing()
	case v == pings.Due:
		c.SendLine(pingLine)
	}
}

// SendPing sends a PING and returns its number for [Route.AwaitPong]. All PINGs of a route must be sent this way.
func (r *Route) SendPing() uint64 {
	ping := r.pings.Ping()
	r.SendLine(pingLine)
	return ping
}

// AwaitPong reports whether the PING was answered before ctx or the route ended, or the peer fell silent.
func (r *Route) AwaitPong(ctx context.Context, ping uint64) bool {
	for {
		next, since := r.pings.Pending(ping)
		silence := min(time.Since(since), time.Since(time.Unix(0, r.lastActive.Load())))
		if next == nil {
			return true
		}
		if ctx.Err() != nil || r.Ending() != nil || silence >= frozenAfter+min(r.liveness.RTT(), frozenAfter) {
			r.pings.GiveUp(ping)
			return false
		}
		select {
		case <-next:
		case <-ctx.Done():
		case <-time.After(frozenAfter / 20):
		}
	}
}

package mesh

import (
	"math/rand/v2"
	"net/url"
	"time"
)

// targetState is the dialing state of a target.
type targetState string

const (
	targetWaiting   targetState = "waiting"   // the next attempt is scheduled
	targetDialing   targetState = "dialing"   // includes the handshake
	targetConnected targetState = "connected" // either side may have dialed
	targetSelf      targetState = "self"      // the address is the node's own
)

// The backoff doubles after each failed attempt, and has up to 20 % of jitter.
const (
	minBackoff           = 100 * time.Millisecond
	maxConfiguredBackoff = 2 * time.Second
	maxDiscoveredBackoff = 30 * time.Second
	// maxRedialDelay limits the random delay after an accepted route is lost. It lets the peer dial first.
	maxRedialDelay = time.Second
	// discoveredExpiry is how long a discovered or resolved address is dialed. The name may resolve
	// differently by then.
	discoveredExpiry = time.Hour
)

// target is an address that the node wants a route to. Its fields belong to [targets].
type target struct {
	addr       string   // host:port
	url        *url.URL // the configured URL with its credentials, or nil
	configured bool     // false if it was discovered
	resolved   bool     // it counts as configured because a seed resolved to it
	foreign    bool     // a peer announced it as a nats-server that needs the password
	vouched    bool     // a peer announced it, not only gossip
	mode       int      // the gossip_mode of the announcement
	id         string   // the server's ID, if known
	state      targetState
	attempts   int  // counts all attempts
	failures   int  // counts failed attempts since the last success
	notChosen  bool // the last attempt failed because the peer chose another connection
	next       time.Time
	lost       time.Time // when the route was lost
	aliveSince time.Time // the member's Since at the last attempt
	cancel     func()    // cancels the running dial, or is nil
	retryNow   bool      // the next attempt is due as soon as this one ends
}

// markConnected records that there is a route.
func (p *target) markConnected() {
	p.state, p.failures, p.notChosen, p.retryNow = targetConnected, 0, false, false
}

func (p *target) backoff() time.Duration {
	limit := maxDiscoveredBackoff
	if p.configured {
		limit = maxConfiguredBackoff
	}
	d := limit
	if p.failures < 16 {
		d = min(limit, minBackoff<<max(p.failures-1, 0))
	}
	return d + rand.N(d/5)
}

// attempt is a snapshot of a target that is being dialed.
type attempt struct {
	target
	entry     *target
	pooled    bool // the attempt adds a route to an existing pool
	poolIndex int  // the route's index in the pool
}

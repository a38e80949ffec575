package mesh

import "time"

const (
	// idleAfter is how long a route to a shoal node is silent before idlePinger pings it.
	idleAfter = 10 * time.Second
	// idlePingInterval is the shortest time between two pings of idlePinger, so its cost does not grow with
	// the cluster. Both sides ping, so with up to ten servers each route is checked every 10 to 20 seconds.
	idlePingInterval = 4 * time.Second
	// defaultIdlePing is how long a peer without gossip is silent before it is pinged.
	defaultIdlePing = 4 * time.Second
)

// idlePinger pings idle routes, because TCP detects a broken path only when it sends. See missing.go for the
// consequences. It belongs to the goroutine of members.
type idlePinger struct{ lastCheck time.Time }

// pingNext pings the shoal peer that has been idle for longest.
func (q *idlePinger) pingNext(m *Mesh, now time.Time) {
	if now.Sub(q.lastCheck) < idlePingInterval {
		return
	}
	q.lastCheck = now
	var idlest *route
	since := now.Add(-idleAfter)
	for _, r := range m.routes.registered() {
		if !isShoal(r.peer()) {
			continue // pingIfIdle covers it
		}
		last := time.Unix(0, r.State().LastActive)
		if r.lastIdlePing.After(last) {
			last = r.lastIdlePing
		}
		if last.Before(since) {
			idlest, since = r, last
		}
	}
	if idlest != nil {
		idlest.lastIdlePing = now
		idlest.SendPing()
	}
}

// pingIfIdle pings a silent peer that gossip does not monitor, so that peerLog soon notices if it hangs. This
// ping never closes the route.
func (r *route) pingIfIdle(now time.Time) {
	if now.UnixNano()-r.State().LastActive >= int64(r.mesh.options().IdlePing) {
		r.Ping(now)
	}
}

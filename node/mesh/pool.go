package mesh

import (
	"fmt"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// soleSlot is the slot of a route without a pool. In a pool the slot is the index, and for a dedicated route
// it is the account's name.
const soleSlot = "0"

// link holds all routes to one peer.
type link struct {
	routes map[string]*route // by slot
	pool   *pool             // nil unless this server dials the pool
}

// pool is the state for dialing the routes of a pool.
type pool struct {
	attempt  attempt // the attempt that made the first route
	size     int
	dialing  map[int]bool
	failures int
	next     time.Time
}

// first returns the oldest route, which carries announcements for the peer.
func (l *link) first() *route {
	var first *route
	for _, r := range l.routes {
		if first == nil || r.ID < first.ID {
			first = r
		}
	}
	return first
}

// poolSize returns the number of connections that two servers use, 0 if one of them has no pool.
func poolSize(ours, theirs int) int {
	if ours <= 0 || theirs <= 0 {
		return 0
	}
	return max(ours, theirs)
}

// assignSlot sets the slot and the scope of a route from the peer's INFO.
func (r *route) assignSlot() error {
	own, peer := r.mesh.options().Cluster.PoolSize, r.peer()
	size := poolSize(own, peer.RoutePoolSize)
	index := peer.RoutePoolIdx
	if r.attempt != nil {
		if index != 0 {
			return refusal(fmt.Sprintf("Route pool index should not be set but is set to %d", index))
		}
		index = r.attempt.poolIndex
	}
	account := peer.RouteAccount
	switch {
	case account != "" && !r.mesh.broker.HasAccount(account):
		return refusal(fmt.Sprintf("Unable to lookup account %q: account missing", account))
	case account != "":
		// Without a pool, the peer gives up this route by itself. After an error it would retry forever.
		r.slot = account
		r.SetScope(pubsub.Scope{Account: account})
		return nil
	case size == 0:
		r.slot = soleSlot
		return nil
	case index < 0 || index >= size:
		return refusal(fmt.Sprintf("Invalid route pool index: %d - pool size is %d", index, size))
	}
	r.slot = strconv.Itoa(index)
	scope := pubsub.Scope{Index: index, Size: own}
	if !r.isShoal {
		scope.Except = r.mesh.options().SystemAccount // nats-server gives it a dedicated route
	}
	r.SetScope(scope)
	return nil
}

func refusal(text string) error {
	return &transport.Ending{Reason: transport.ReasonProtocol, Text: text}
}

// acknowledge responds to a peer that moves an account to a dedicated route.
func (r *route) acknowledge(info *wire.ServerInfo) {
	info.RouteAccount = ""
	r.SendLine(info.Append(nil))
}

package mesh

import (
	"fmt"
	"strconv"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// A peer may be reached by one connection, or by a pool of them, over which accounts are spread, plus
// one for each account that has a connection of its own. Each has its slot in link.routes.
const soleSlot = "0"

// link is all connections to one peer.
type link struct {
	routes map[string]*route // by slot
	pool   *pool             // nil unless this node has to fill it
}

// pool is what is needed to dial the connections of a pool.
type pool struct {
	attempt  attempt // the one by which the first was made
	size     int
	dialing  map[int]bool
	failures int
	next     time.Time
}

// first returns the connection that is used for what concerns the peer as a whole.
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

// place finds the slot of a connection whose other side has introduced itself.
func (r *route) place() error {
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
		// Without a pool, the other side will see that it cannot have this connection. Were it
		// told so, it would try again for ever.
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
		scope.Except = r.mesh.options().SystemAccount // as nats-server has it
	}
	r.SetScope(scope)
	return nil
}

func refusal(text string) error {
	return &transport.Ending{Reason: transport.ReasonProtocol, Text: text}
}

// acknowledge answers a peer that gives an account a connection of its own.
func (r *route) acknowledge(info *wire.ServerInfo) {
	info.RouteAccount = ""
	r.SendLine(info.Append(nil))
}

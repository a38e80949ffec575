package balance

import (
	"math"
	"strconv"

	"shoal/membership"
)

// countTag is the gossip tag with a server's rough number of clients. A server has it only while it may balance,
// so a cluster at rest gossips nothing about clients.
const countTag = "clients"

// roughCount returns the count to publish. It keeps the last one while that is within 2 % or 5 clients.
func roughCount(last, exact int) int {
	if max(last-exact, exact-last) <= max(5, exact/50) {
		return last
	}
	return exact
}

// publish sets or removes this server's tag.
func (b *Balancer) publish(c *membership.Cluster, own int, takesPart bool) {
	var value string
	if takesPart {
		b.published = roughCount(b.published, own)
		value = strconv.Itoa(b.published)
	}
	if err := c.SetTag(countTag, value); err != nil {
		b.log.Debug("Cannot publish the number of clients by gossip", "error", err)
	}
}

// roughLoads returns the loads of the live members that have a valid tag.
func roughLoads(members []membership.Member) (all loads) {
	for i := range members {
		if n, err := strconv.ParseUint(members[i].Tags[countTag], 10, 24); err == nil && members[i].IsLive() {
			all = append(all, load{int(n), math.MaxInt})
		}
	}
	return all
}

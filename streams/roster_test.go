package streams

import (
	"math"
	"testing"
	"time"
)

func TestSlotsAreUsedAgain(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		n := c.nodes[0]
		add := func(group uint32) *Replica {
			r, err := n.AddReplica(ReplicaOptions{Group: group, Member: n.ID() | 1, Founders: []MemberID{n.ID() | 1}})
			check(t, err)
			pass(time.Second)
			return r
		}
		dropped := add(100).store.slot
		check(t, n.DropReplica(100))
		check(t, n.journal.Release(dropped+1, math.MaxUint64)) // as for a replica whose records are gone
		check(t, n.saveRoster(func(r *rosterRecord) { r.LastSlot = math.MaxUint16 }))

		equal(t, add(101).store.slot, dropped+1)
		equal(t, n.journal.Held(dropped+1) > 0, true)
		c.crash(n)
		c.start(n)
		pass(3 * time.Second)
		equal(t, n.Replica(101).IsLeader(), true)
	})
}

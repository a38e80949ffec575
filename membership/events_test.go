package membership

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/serf/serf"
)

// TestEventBurstIsAppliedInFull queues more events than one batch holds.
func TestEventBurstIsAppliedInFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 2*maxEventBatch + 10
		c := &Cluster{view: newView(), events: make(chan serf.Event, n), ended: make(chan struct{})}
		for i := range n {
			c.events <- serf.MemberEvent{Type: serf.EventMemberJoin, Members: []serf.Member{
				{Name: newID(), Addr: net.IPv4(10, 0, 0, 1), Port: uint16(1 + i)},
			}}
		}
		go c.readEvents()
		defer close(c.ended)
		synctest.Wait()
		if got := len(c.view.members()); got != n {
			t.Errorf("the view has %d members, want %d", got, n)
		}
	})
}

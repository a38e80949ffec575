package membership

import (
	"context"
	"errors"
	"syscall"
	"time"
)

// Check starts to probe a member to which the node has lost its connection, and returns immediately. Gossip
// alone is slow when many members fail together: it probes them one by one, and first assumes that the fault
// is local.
func (c *Cluster) Check(id string) {
	c.spawn(func(ctx context.Context) {
		if _, busy := c.checking.LoadOrStore(id, true); busy {
			return
		}
		defer c.checking.Delete(id)
		m, ok := c.view.member(id)
		if !ok || !m.IsLive() || c.checkRunning() != nil {
			return
		}
		if _, err := c.Ping(ctx, id); err == nil {
			c.view.responded(time.Now(), id)
			return
		}
		// A firewall can refuse connections too, but then other members still reach the server.
		if c.refusesConnections(ctx, &m) && !c.o.ReachedByPeers(ctx, id) {
			c.view.markDead(time.Now(), id)
		}
	})
}

// refusesConnections dials m and reports whether the connection is refused.
func (c *Cluster) refusesConnections(ctx context.Context, m *Member) bool {
	ctx, cancel := context.WithTimeout(ctx, c.timing.probeTimeout)
	defer cancel()
	nc, err := c.o.Dial(ctx, m.Gossip, false)
	if err == nil {
		nc.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// LastResponse returns the time of a member's last response to a ping that was sent because of a suspicion or by
// [Cluster.Check]. It returns the zero time if there was none.
func (c *Cluster) LastResponse(id string) time.Time { return c.view.lastResponse(id) }

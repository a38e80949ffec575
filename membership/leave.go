package membership

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/serf/serf"
)

// leavePingInterval is the interval between the pings that carry the leave messages.
const leavePingInterval = 2 * time.Millisecond

// Leave announces that this node leaves the cluster. It then keeps responding briefly (half a second with the
// LAN profile) for members that have not received the announcement yet. notified lists the IDs of members
// that were informed outside gossip and call [Cluster.MarkLeaving]. Leave does not wait for them, or for members
// that are leaving too. Unresponsive members add at most twice the profile's broadcast timeout.
//
// The caller must still call Close. The peers file is kept, so that a restarted server finds its cluster.
func (c *Cluster) Leave(ctx context.Context, notified ...string) error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return errClosed
	}
	first := !c.left
	c.left = true
	done := make(chan error, 1)
	c.wg.Go(func() {
		c.leaveMu.Lock()
		defer c.leaveMu.Unlock()
		if !first || c.serf.State() != serf.SerfAlive {
			done <- nil
			return
		}
		c.savePeers(time.Now(), true)
		done <- c.announceLeave(notified)
	})
	c.mu.Unlock()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// MarkLeaving records that a member has announced its leave outside gossip. When it stops responding, it counts as
// left rather than failed.
func (c *Cluster) MarkLeaving(id string) { c.view.markLeaving(time.Now(), id) }

// announceLeave broadcasts the leave messages, and then waits briefly if a member outside notified remains.
func (c *Cluster) announceLeave(notified []string) error {
	sent := make(chan struct{})
	var pinger sync.WaitGroup
	pinger.Go(func() { c.pingWhileLeaving(sent) })
	err := c.serf.Leave()
	close(sent)
	for began := time.Now(); time.Since(began) < c.timing.leavePropagate && c.hasUnnotified(notified); {
		time.Sleep(leavePingInterval)
	}
	pinger.Wait()
	return err
}

// pingWhileLeaving pings members until sent is closed. serf waits for all retransmissions of the leave
// messages. That takes several gossip intervals, and never finishes if no member remains. Pings speed it up,
// because every ping carries queued messages, even a ping to this node itself.
func (c *Cluster) pingWhileLeaving(sent <-chan struct{}) {
	ticker := time.NewTicker(leavePingInterval)
	defer ticker.Stop()
	var pings sync.WaitGroup
	defer pings.Wait()
	for {
		for _, m := range c.pingTargets() {
			if addr, err := netip.ParseAddrPort(m.Gossip); err == nil {
				pings.Go(func() { _, _ = c.list.Ping(m.ID, net.UDPAddrFromAddrPort(addr)) })
			}
		}
		select {
		case <-sent:
			return
		case <-ticker.C:
		}
	}
}

// pingTargets returns a few random live members, or this node if there are no others.
func (c *Cluster) pingTargets() (targets []Member) {
	all := c.view.members()
	var self []Member
	for _, i := range rand.Perm(len(all)) {
		switch m := all[i]; {
		case m.Self:
			self = append(self, m)
		case m.IsLive() && len(targets) < c.timing.gossipNodes:
			targets = append(targets, m)
		}
	}
	if len(targets) == 0 {
		return self
	}
	return targets
}

// hasUnnotified reports whether another member is alive, is not leaving, and is not in notified.
func (c *Cluster) hasUnnotified(notified []string) bool {
	for _, m := range c.serf.Members() {
		if m.Status == serf.StatusAlive && m.Name != c.o.ID && !slices.Contains(notified, m.Name) {
			return true
		}
	}
	return false
}

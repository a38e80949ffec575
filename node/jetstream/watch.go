package jetstream

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shoal/node/jetstream/pulls"
	"shoal/streams"
	"shoal/streams/catalog"
)

const (
	watchInterval = 125 * time.Millisecond
	// suspectTimeout is the time without a sign of life after which a late answer is given up. Idle links have one
	// each second.
	suspectTimeout = 1200 * time.Millisecond
	// silenceTimeout is the time without a sign of life after which no answer is expected from a node.
	silenceTimeout = 2 * time.Second
	// quorumTimeout is the time without a leader after which a group counts as having lost its quorum.
	quorumTimeout = 3 * time.Second
)

// quorumLoss describes a group without a leader.
type quorumLoss struct {
	since  time.Time
	isLost bool
}

// watch notices what no event reports, until the service stops.
func (c *clustered) watch() {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	var catalogLeader streams.NodeID
	for n := 0; await(c.running, ticker.C); n++ {
		c.checkTwin()
		c.checkStandBys()
		c.checkQuorums()
		c.probeSilentLeaders()
		if leader := c.cluster.CatalogLeader(); leader != catalogLeader {
			if catalogLeader = leader; leader == c.cluster.ID() {
				c.adviseCatalogElected()
			}
		}
		heard := make(map[string]time.Time)
		for _, p := range c.cluster.Hub().Peers() {
			if p.Err == nil {
				heard[p.Server] = p.Heard
			}
		}
		for _, a := range *c.accounts.Load() {
			a.pulls.Check(func(h pulls.Holder) pulls.Condition {
				at, leader := heard[h.Server], c.cluster.Leader(a.name, h.Stream)
				isSuspect := time.Since(at) > suspectTimeout && !c.cluster.IsUpgrading(h.Node)
				return pulls.Condition{Heard: at, IsDeposed: leader != 0 && leader != h.Node, IsSuspect: isSuspect}
			}, a.endPull, n%64 == 0)
		}
		if n%8 == 0 {
			for key := range c.needsRefresh.Range {
				c.needsRefresh.Delete(key)
				st := key.(*stream)
				st.schedule(func() { c.refresh(st) })
			}
		}
	}
}

func (c *clustered) hasLostQuorum(st *stream) bool {
	return (*c.leaderless.Load())[st.Replica().Group()].isLost && st.Replica().Status().Leader == 0
}

func (c *clustered) checkQuorums() {
	before, now := *c.leaderless.Load(), make(map[uint32]quorumLoss)
	for _, r := range c.engine.Replicas() {
		status := r.Status()
		if r.Group() <= catalog.GroupID || status.Leader != 0 {
			continue
		}
		since := cmp.Or(before[r.Group()].since, time.Now())
		now[r.Group()] = quorumLoss{since, time.Since(since) > quorumTimeout}
		// Of the members that are left, the one with the lowest ID reports the loss.
		precedes := func(m streams.Member) bool {
			return m.ID < status.Member && c.wasHeard(streams.NodeOf(m.ID), silenceTimeout)
		}
		if now[r.Group()].isLost && !before[r.Group()].isLost && !slices.ContainsFunc(status.Members, precedes) {
			for _, handle := range r.Streams() {
				if a := c.account(handle.Account()); a != nil {
					st := &stream{Stream: handle, account: a}
					st.schedule(func() { c.adviseQuorumLost(st) })
				}
			}
		}
	}
	c.leaderless.Store(&now)
}

// probeSilentLeaders pings the routes to each leader that has just missed its heartbeats. If this node takes over,
// its round trip then need not wait for that server.
func (c *clustered) probeSilentLeaders() {
	ctx, cancel := context.WithCancel(c.running)
	cancel() // the answers do not matter
	for _, p := range c.cluster.Hub().Peers() {
		leads := func(r *streams.Replica) bool { return streams.NodeOf(r.Status().Leader) == p.Node }
		if silence := time.Since(p.Heard); silence > watchInterval && silence < silenceTimeout && slices.ContainsFunc(c.engine.Replicas(), leads) {
			c.mesh.RoundTrip(ctx, "", p.Server)
		}
	}
}

// wasHeard reports whether another node has given a sign of life recently, or pauses for an upgrade.
func (c *clustered) wasHeard(node streams.NodeID, within time.Duration) bool {
	for _, p := range c.cluster.Hub().Peers() {
		if p.Node == node && p.Err == nil && time.Since(p.Heard) < within {
			return true
		}
	}
	return c.cluster.IsUpgrading(node)
}

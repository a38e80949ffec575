package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams/link"
)

// upgradeGrace is how long a paused node counts as online without a link.
const upgradeGrace = 10 * time.Second

// upgrade is this node's part in its own upgrade, and in those of its peers.
type upgrade struct {
	yielding  atomic.Bool  // the node passes on all leaderships
	paused    atomic.Bool  // peers hold back their calls, and expect the links to close
	handOvers atomic.Int32 // leaderships on their way to other nodes
	calls     sync.Map     // for each node, an *atomic.Int32 with the calls of Cluster.Call that are under way
}

// Standing is what the new process of a node must know of the old one.
type Standing struct {
	Seq      uint64   `state:"1"` // of the view
	Online   []NodeID `state:"2"`
	Draining bool     `state:"3"`
}

// Standing describes the node for [Options.Predecessor].
func (c *Cluster) Standing() *Standing { return &Standing{c.viewSeq(), c.Online(), c.draining.Load()} }

func (c *Cluster) isDraining() bool { return c.draining.Load() || c.upgrade.yielding.Load() }

// Yield is Drain for an upgrade, and lasts until Resume. It first waits for the upgrades of other nodes, because a
// group may need their votes.
func (c *Cluster) Yield(ctx context.Context) error {
	isOther := func(node NodeID) bool { return node != c.ID() && c.isPaused(node) }
	if c.await(ctx, func() bool { return !slices.ContainsFunc(c.Online(), isOther) }) != nil {
		return errors.New("the streams of another server pause for its upgrade")
	}
	c.upgrade.yielding.Store(true)
	c.announce(ctx, methodYield)
	err := c.drainAll(ctx)
	if err != nil { // the successor may just have been slow
		err = c.drainAll(ctx)
	}
	return err
}

// Pause makes the peers hold back their calls of [Cluster.Call] until this process or its successor calls Resume. It
// returns when they have the responses to the earlier ones.
func (c *Cluster) Pause(ctx context.Context) {
	c.upgrade.paused.Store(true)
	c.announce(ctx, methodPause)
}

// announce publishes the status, and waits until the nodes have acted on it. It gives up on one that is slow.
func (c *Cluster) announce(ctx context.Context, method string) {
	c.publishStatus()
	ctx, cancel := context.WithTimeout(ctx, transferWait)
	defer cancel()
	var asking sync.WaitGroup
	for _, node := range c.Online() {
		asking.Go(func() { c.hub.Call(ctx, node, method, nil) })
	}
	asking.Wait()
}

// serveYield responds when no leadership of this node can go to the caller any more.
func (c *Cluster) serveYield(ctx context.Context, from NodeID, _ []byte) ([]byte, error) {
	return nil, c.await(ctx, func() bool {
		p := c.census().members[from]
		return p != nil && p.Draining && c.upgrade.handOvers.Load() == 0
	})
}

func (c *Cluster) servePause(ctx context.Context, from NodeID, _ []byte) ([]byte, error) {
	return nil, c.await(ctx, func() bool { return c.isPaused(from) && c.callsTo(from).Load() == 0 })
}

// AwaitStanding waits until this node knows as much as its predecessor did. Peers that are gone delay it only briefly.
func (c *Cluster) AwaitStanding(ctx context.Context, s *Standing) {
	c.awaitFor(ctx, transferWait, func() bool { return c.viewSeq() >= s.Seq && c.census().countOnline(s.Online) == len(s.Online) })
}

// Resume undoes Yield and Pause.
func (c *Cluster) Resume() {
	c.upgrade.yielding.Store(false)
	c.upgrade.paused.Store(false)
	c.publishStatus()
	for _, r := range c.Engine().Replicas() {
		c.scanReplica(r, r.IsLeader()) // a suspended engine has refused the jobs
	}
}

func (c *Cluster) isPaused(node NodeID) bool {
	p := c.census().members[node]
	return p != nil && p.Paused
}

// IsUpgrading reports whether a node pauses for an upgrade, or did so a moment ago. Its silence is then no failure.
func (c *Cluster) IsUpgrading(node NodeID) bool {
	p := c.census().members[node]
	return p != nil && (p.Paused || time.Since(p.resumed) < time.Second)
}

func (c *Cluster) callsTo(node NodeID) *atomic.Int32 {
	n, ok := c.upgrade.calls.Load(node)
	if !ok {
		n, _ = c.upgrade.calls.LoadOrStore(node, new(atomic.Int32))
	}
	return n.(*atomic.Int32)
}

// Call is [link.Hub.Call], but waits while the node pauses for an upgrade. So no call is under way when its links close.
func (c *Cluster) Call(ctx context.Context, node NodeID, method string, body []byte) ([]byte, error) {
	calls := c.callsTo(node)
	leave := func() {
		if calls.Add(-1) == 0 && c.isPaused(node) {
			c.anyChanged.Wake()
		}
	}
	for calls.Add(1); node != c.ID() && c.isPaused(node); calls.Add(1) {
		leave()
		if err := c.awaitEvent(ctx, &c.topologyChanged, func() bool { return !c.isPaused(node) }); err != nil {
			return nil, fmt.Errorf("%w: %w", link.ErrNotSent, err)
		}
	}
	defer leave()
	return c.hub.Call(ctx, node, method, body)
}

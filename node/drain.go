package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shoal/membership"
)

// drain is the state of [Node.Drain]. Unlike lame duck mode, draining can be undone, so the node sends only
// reversible signals. Members learn of it by gossip. Shoal nodes without gossip get an INFO without this
// node's client addresses. A nats-server only sees the interest end for queue groups that have members
// elsewhere.
type drain struct {
	active atomic.Bool // the node is draining

	mu        sync.Mutex // guards the fields below
	allowed   bool       // the node serves clients and has not begun to stop
	claiming  bool       // the node is asking its peers whether it may drain
	upgrading bool
	stop      context.CancelFunc
}

// allow permits or forbids draining. Forbidding it also stops the gradual disconnection of clients.
func (d *drain) allow(yes bool) (before bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before, d.allowed = d.allowed, yes
	if !yes && d.stop != nil {
		d.stop()
		d.stop = nil
	}
	return before
}

// Drain sends clients to other nodes until [Node.Undrain]. The node refuses new clients, and queue groups
// prefer members on other nodes. After LameDuckGrace, it disconnects its clients one by one within
// LameDuckDuration. Drain returns as soon as draining has begun. It does nothing if the node is already
// draining. Other nodes take the lead of its replicated streams before the first client is disconnected.
//
// Unless force is set, Drain fails if another server is draining or leaving, or if there is no other server.
func (n *Node) Drain(ctx context.Context, force bool) error {
	d := &n.drain
	d.mu.Lock()
	switch {
	case !d.allowed || n.state.isLameDuck():
		d.mu.Unlock()
		return errors.New("the server is starting or stopping")
	case d.active.Load():
		d.mu.Unlock()
		return nil
	case d.claiming, d.upgrading:
		d.mu.Unlock()
		return errors.New("the server is already about to drain, or is being upgraded")
	}
	d.claiming = true
	d.mu.Unlock()
	var err error
	if !force {
		err = n.checkDrain(ctx)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.claiming = false
	switch {
	case err != nil:
		return err
	case !d.allowed:
		return errors.New("the server is stopping")
	}
	n.beginDrain()
	return nil
}

// beginDrain starts draining. The caller holds drain.mu.
func (n *Node) beginDrain() {
	n.log.Info("Draining: sending clients elsewhere")
	n.drain.active.Store(true)
	n.broker.SetDraining(true)
	n.clients.SetDraining(true)
	n.mesh.Announce()
	n.mesh.SetState(membership.Draining)
	ctx, cancel := context.WithCancel(context.Background())
	n.drain.stop = cancel
	// A shutdown must take drain.mu first, so it waits for this goroutine.
	n.broker.Engine.Goroutines.Go(func() {
		defer cancel()
		n.streams.handOver(ctx)
		n.clients.DisconnectAll(ctx, n.options().LameDuckGrace, n.options().LameDuckDuration)
		if ctx.Err() == nil {
			n.log.Info("Drained: the server refuses clients until it is undrained")
		}
	})
}

// Undrain ends [Node.Drain], so that the node accepts clients again.
func (n *Node) Undrain() error {
	d := &n.drain
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case !d.allowed || n.state.isLameDuck():
		return errors.New("the server is starting or stopping, so it cannot be undrained")
	case !d.active.Load():
		return errors.New("the server is not draining")
	}
	d.stop()
	d.stop = nil
	if n.streams.isClustered() {
		n.streams.links.Undrain()
	}
	n.log.Info("Accepting clients again")
	d.active.Store(false)
	n.broker.SetDraining(false)
	n.clients.SetDraining(false)
	n.mesh.Announce()
	n.mesh.SetState(membership.Active)
	return nil
}

// Draining reports whether the node is draining.
func (n *Node) Draining() bool { return n.drain.active.Load() }

// isSendingAway reports whether the node is draining or in lame duck mode.
func (n *Node) isSendingAway() bool { return n.state.isLameDuck() || n.drain.active.Load() }

// Claimed reports whether the node is draining, about to drain, being upgraded, or in lame duck mode.
func (n *Node) Claimed() bool {
	d := &n.drain
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.claiming || d.upgrading || n.isSendingAway()
}

// checkDrain returns an error if the node should not drain now. It asks all peers, because gossip may lag. If
// two servers try to drain at the same time, at least one sees the other's claim and gives up.
func (n *Node) checkDrain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	peers := n.mesh.Peers()
	busy := make([]bool, len(peers))
	var wg sync.WaitGroup
	others := 0
	for i, r := range peers {
		if r.Draining {
			busy[i] = true
			continue
		}
		others++
		wg.Go(func() {
			var claimed claimResponse
			// Ignore a peer that does not respond. Otherwise one broken server would prevent all maintenance.
			if n.mesh.Request(ctx, r.ID, "claims", nil, &claimed) == nil {
				busy[i] = claimed.Claimed
			}
		})
	}
	wg.Wait()
	for i, r := range peers {
		if busy[i] {
			return fmt.Errorf("%s is already draining or leaving, or is being upgraded, wait until it is done, or use --force", r.Name)
		}
	}
	if others == 0 {
		return errors.New("there is no other server for its clients, use --force to disconnect them anyway")
	}
	return nil
}

// continueDrain permits draining after an upgrade, and goes on with it if it was under way.
func (n *Node) continueDrain(draining bool) {
	n.drain.mu.Lock()
	defer n.drain.mu.Unlock()
	if n.drain.allowed = true; draining {
		n.beginDrain()
	}
}

// ClaimUpgrade keeps other upgrades and drains away until release is called. Peers see the claim.
func (n *Node) ClaimUpgrade() (release func(), err error) {
	d := &n.drain
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.upgrading:
		return nil, errors.New("the server is being upgraded already")
	case !d.allowed || d.claiming || n.state.isLameDuck():
		return nil, errors.New("the server is starting, stopping or about to drain")
	}
	d.upgrading = true
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.upgrading = false
	}, nil
}

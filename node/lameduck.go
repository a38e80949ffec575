package node

import (
	"context"
	"errors"

	"shoal/membership"
)

// LameDuck stops the node gradually. The node refuses new clients and sends the connected ones the addresses
// of other nodes. Queue groups prefer members on other nodes. During a grace period, clients may leave by
// themselves. Then the node disconnects them one by one and shuts down. If ctx ends first, it shuts down at
// once.
//
// LameDuck returns when the node has stopped. A second call is an error.
func (n *Node) LameDuck(ctx context.Context) error {
	if n.Addr() == nil {
		return errNotStarted
	}
	if !n.state.beginLameDuck() {
		return errors.New("the node is already in lame duck mode")
	}
	n.drain.allow(false)
	if n.system != nil {
		n.service.EnteringLameDuck()
	}
	n.log.Info("Entering lame duck mode, stop accepting new clients")
	n.clients.StopAccepting()
	n.streams.handOver(ctx)
	n.broker.SetDraining(true)
	if n.mesh.Addr() != nil {
		n.mesh.Withdraw(false)
		n.mesh.SetState(membership.LameDuck)
	}
	n.clients.Withdraw()
	n.clients.DisconnectAll(ctx, n.options().LameDuckGrace, n.options().LameDuckDuration)
	return n.Shutdown(ctx)
}

package node

import (
	"context"
	"errors"

	"shoal/membership"
)

// LameDuck stops the node so gently that clients hardly notice. It serves no new clients, tells
// those it has where else to go, and has peers choose nobody here as a member of a queue group.
// After a grace period, in which clients may leave by themselves, it closes their connections one
// by one. Then it shuts the node down. When ctx ends first, the rest is done at once.
//
// It returns when the node has stopped. A second call is an error.
func (n *Node) LameDuck(ctx context.Context) error {
	if n.Addr() == nil {
		return errors.New("the node has not been started")
	}
	if !n.state.beginLame() {
		return errors.New("the node is a lame duck already")
	}
	n.drain.allow(false)
	if n.system != nil {
		n.system.service.LeavesSoon()
	}
	n.log.Info("Entering lame duck mode, stop accepting new clients")
	n.clients.StopAccepting()
	n.broker.SetDraining(true)
	if n.mesh.Addr() != nil {
		n.mesh.Withdraw(false)
		n.mesh.SetState(membership.LameDuck)
	}
	n.clients.Withdraw()
	n.clients.DisconnectAll(ctx, n.options().LameDuckGrace, n.options().LameDuckDuration)
	return n.Shutdown(ctx)
}

package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shoal/node/transport"
)

// Alive returns an error if the node is stuck, so that a watchdog can restart the process. It checks that
// alarms ring, that the tables of clients and routes are not locked up, and that no port is blocked. It waits
// for the checks until ctx ends. A node that is busy, stopping or stopped counts as alive. The node must have
// been started.
func (n *Node) Alive(ctx context.Context) error {
	if n.broker.Engine.IsFrozen() {
		return nil // an upgrade has stopped the alarms
	}
	rung := make(chan struct{})
	n.broker.Engine.Alarms.Set(&transport.Alarm{Fire: func(time.Time) time.Time {
		n.clients.Stats()
		n.mesh.Peers()
		close(rung)
		return time.Time{}
	}}, time.Now())
	select {
	case <-rung:
	case <-n.state.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the alarm goroutine, the client table or the route table is blocked: %w", ctx.Err())
	}
	return n.checkAcceptors(time.Now())
}

// checkAcceptors returns an error if greeting one connection blocks a port.
func (n *Node) checkAcceptors(now time.Time) error {
	if n.clients.Stuck(now) || n.mesh.Stuck(now) {
		return errors.New("one new connection is blocking a port")
	}
	return nil
}

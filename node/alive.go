package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"shoal/node/transport"
)

// Alive reports whether the node still works, for a watchdog that restarts the process if it does not:
// the goroutine that rings all alarms does so, the tables of clients and routes can be used, and nobody is
// stuck in accepting a connection. It waits for that until ctx ends. A node that is busy, leaves or has
// stopped in good order is alive. The node must have been started.
func (n *Node) Alive(ctx context.Context) error {
	rung := make(chan struct{})
	n.engine.Alarms.Set(&transport.Alarm{Fire: func(time.Time) time.Time {
		n.clients.Stats()
		n.mesh.Peers()
		close(rung)
		return time.Time{}
	}}, time.Now())
	select {
	case <-rung:
	case <-n.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the alarms do not ring, or the clients cannot be counted: %w", ctx.Err())
	}
	return n.checkAcceptors(time.Now())
}

// checkAcceptors returns an error if greeting one connection blocks a port.
func (n *Node) checkAcceptors(now time.Time) error {
	if n.clients.Stuck(now) || n.mesh.Stuck(now) {
		return errors.New("a connection is accepted that keeps all others waiting")
	}
	return nil
}

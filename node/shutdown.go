package node

import (
	"context"
	"time"
)

// Shutdown stops the node: it closes the ports, sends all pending bytes and closes all connections. If ctx
// ends first, it drops the pending bytes and returns the error of ctx. It returns nil for a node that was
// never started. If the disk of the streams hangs, it returns before [Node.Done] is closed.
func (n *Node) Shutdown(ctx context.Context) error {
	stop := n.state.end()
	if stop == nil {
		return nil
	}
	if end, ok := ctx.Deadline(); ok {
		// The last third is for forwarding the clients' messages to peers.
		n.broker.Engine.SetReadRestDeadline(time.Now().Add(time.Until(end) * 2 / 3))
	}
	stop()
	n.upgrade.relays.Cut()
	select {
	case <-n.state.done:
		return nil
	case <-ctx.Done():
		n.clients.Cut()
		n.mesh.Cut()
		if n.streams.stopsInTime() {
			<-n.state.done
		}
		return ctx.Err()
	}
}

// closeAll stops all parts gracefully. It notifies peers and clients before it closes any connection. Routes
// close after the last client has left, so that the clients' last messages arrive.
func (n *Node) closeAll() {
	n.drain.allow(false)
	n.clients.StopAccepting()
	if n.mesh.Addr() != nil {
		n.mesh.Withdraw(true)
		n.clients.Withdraw()
	}
	if n.system != nil {
		n.service.ShuttingDown()
	}
	n.mesh.Close(func() {
		n.streams.awaitStop() // first, so that clients get the last acknowledgements
		n.clients.Close()
		n.system.Stop()
	})
}

// Done returns a channel that is closed when the node has stopped and all its goroutines have ended.
func (n *Node) Done() <-chan struct{} { return n.state.done }

// fail stops the node. [Node.Err] then returns err.
func (n *Node) fail(err error) {
	if !n.state.failure.CompareAndSwap(nil, &err) {
		return
	}
	n.log.Error("Stopping: " + err.Error())
	if stop := n.state.end(); stop != nil {
		stop()
	}
}

// Err returns the error that has stopped the node, or nil.
func (n *Node) Err() error {
	if err := n.state.failure.Load(); err != nil {
		return *err
	}
	return nil
}

package node

import (
	"cmp"
	"context"

	"shoal/node/transport"
)

// setLimits passes the options on to the transport.
func (n *Node) setLimits(o *Options) {
	n.engine.Reload(transport.Options{PendingBudget: o.PendingBudget, OpenFiles: o.OpenFiles, Trace: n.log.Enabled(context.Background(), LevelTrace)})
	client := transport.Limits{MaxPending: o.MaxPending, WriteDeadline: o.WriteDeadline, NoStall: o.NoFastProducerStall}
	route, local := client, client
	route.Patient, route.WriteDeadline = true, cmp.Or(o.Cluster.WriteDeadline, o.WriteDeadline)
	local.DropAbove = max(1, min(systemPending, o.MaxPending/4*3))
	n.limits.client.Store(&client)
	n.limits.route.Store(&route)
	n.limits.local.Store(&local)
}

// clientConns lists the connections of all clients, each with the name of its account.
func (n *Node) clientConns(yield func(*transport.Conn, string) bool) {
	for _, c := range n.clients.all() {
		if !yield(&c.Conn, c.home.Load().name) {
			return
		}
	}
}

package node

import (
	"context"

	"shoal/node/sysclient"
)

// SystemService answers requests in the system account and publishes a node's events there. No method except
// Serve may block, because the readers of connections call them.
type SystemService interface {
	// Serve runs the service until ctx ends. At that time all clients have left, but routes are still open.
	Serve(ctx context.Context)
	// UserInfo returns the response for a client that asks about its own user.
	UserInfo(Asker) []byte
	// Connected reports a client that has logged in, and Disconnected its end. Refused reports a failed
	// login.
	Connected(account string, describe func() Connection)
	Disconnected(account string, describe func() Connection)
	Refused(describe func() Connection)
	// Traced publishes the trace of a message on a subject of an account.
	Traced(account, subject string, t *MessageTrace)
	// EnteringLameDuck is called when lame duck mode begins. ShuttingDown is called before the node closes
	// its connections.
	EnteringLameDuck()
	ShuttingDown()
}

// SystemClient is the client of a [SystemService].
type SystemClient = sysclient.Client

// Attach sets the node's system service and returns the client for it. Call it at most once, before Start.
func (n *Node) Attach(s SystemService) *SystemClient {
	n.broker.SetSystem(s)
	n.service, n.system = s, sysclient.New(n.broker, n.options().SystemAccount, s.Serve, n.log)
	return n.system
}

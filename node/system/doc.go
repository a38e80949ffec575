// Package system serves the system account: it handles the $SYS requests of NATS tools and publishes a node's events.
//
//	system.New(n, monitor.New(source), reload, log)
//	err := n.Start(ctx) // the node runs the service until it stops
//
// Most responses are reports of package monitor.
//
// Start with service.go, which lists the subjects. The requests are in server.go and account.go, and the
// events are in events.go.
package system

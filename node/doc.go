// Package node puts a broker, a server for clients and a cluster mesh together into one running server.
//
//	n, err := node.New(node.Options{Port: node.RandomPort})
//	err = n.Start(ctx)
//	nc, err := nats.Connect(n.ClientURL())
//	err = n.Reload(ctx, newOptions)
//	err = n.Shutdown(ctx)
//
// [Node.InProcessConn] connects a client without a socket. [Node.Drain] and [Node.LameDuck] move clients to
// other nodes gradually.
//
// This package owns the options and the order of starting, reloading and stopping. The packages below it do
// the work:
//
//   - [shoal/node/transport] moves the bytes of each connection.
//   - [shoal/node/pubsub] delivers messages to subscribers.
//   - [shoal/node/clients] handles INFO, TLS, login and WebSocket.
//   - [shoal/node/mesh] connects to the other servers.
//
// Start with node.go, and continue with start.go and shutdown.go.
package node

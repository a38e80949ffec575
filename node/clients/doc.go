// Package clients serves the programs that connect to a node: INFO, TLS, login and WebSocket.
//
// A [Server] accepts connections and makes each one a [pubsub.Client]. The broker handles their messages and
// subscriptions, and this package handles all other operations. It learns about the cluster only through a [Host].
//
//	s, err := clients.New(broker, host, options)
//	err = s.Listen(ctx) // binds the ports
//	err = s.Serve(ctx)  // starts to accept clients
//	err = s.Reload(newOptions, brokerOptions)
//	page, total := s.Connections(clients.ConnectionQuery{})
//	s.Close()
//
// In an upgrade, [Describe] turns a client into a [State], and [Server.RestoreClient] continues it in the new process.
//
// Start with accept.go, which takes a connection through its handshake. client.go and login.go continue with CONNECT.
package clients

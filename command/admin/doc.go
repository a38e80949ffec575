// Package admin controls a running server through a Unix socket, and contains both ends of that socket.
//
// The server opens the socket before it starts and publishes it when it is ready:
//
//	socket, err := admin.Listen(flag, port) // nil if the flag is "off"
//	defer socket.Close()
//	err = socket.Publish(port, &admin.Server{Node: n, ...})
//
// [Commands] returns the subcommands that connect to it, such as members, drain, keys and reload.
//
// The protocol is HTTP with JSON bodies. File permissions control access, so the socket needs no password and cannot be
// reached over a network.
//
// Start with server.go, which lists the requests. client.go sends them.
package admin

// Package client implements the subcommands that connect to a server as a NATS client: pub, sub, request, reply, bench,
// stream, consumer, kv and object.
//
//	app.Commands = client.Commands(streams)
//
// Start with client.go, which holds the shared connection flags and error messages. pub.go is the simplest command.
// The last four commands are lists of actions, which action.go runs.
package client

// Package cluster makes the stream engines of several nodes work as one: it runs the catalog and carries it out.
//
//	c := cluster.New(options)
//	c.SetServers(ids) // whenever the routes change
//	err := c.Open(ctx)
//	record, isNew, apiErr := c.Create(ctx, account, config, time.Time{})
//	s := c.Stream(account, name) // the node for which s.IsLeader() serves it
//
// All methods are safe for concurrent use. Those with a context work on any node, and wait for leaders until the
// context ends; the error 10008 then means that the outcome is unknown. The others read this node's view, which may
// be stale, and never wait.
//
// Start reading at cluster.go. Nodes find each other in form.go and exchange their condition in peers.go. The
// catalog's leader decides in governor.go. All nodes follow its decisions in groups.go and reconcile.go.
// Streams change their group in move.go. docs/streams-cluster.md describes the guarantees.
package cluster

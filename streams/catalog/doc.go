// Package catalog decides which nodes store which streams. It is pure: it has no clock, goroutine or network.
//
// A [View] holds the records of nodes, groups and streams. A [Planner] combines a view with the current condition
// of the nodes. It turns requests into changes, and finds the next step that repairs or balances the cluster:
//
//	change, err := planner.Create(account, config, created, limits)
//	entries := view.Encode(change) // the caller replicates them
//	view.Apply(entries, seq)       // on every node
//
// Start reading at record.go, then at view.go. docs/streams-cluster.md describes the rules.
package catalog

// Package pulls remembers the pull requests that a node has forwarded, so that it can end them if their leader fails.
// Their clients would otherwise wait until they miss two heartbeats.
//
//	var t pulls.Table
//	t.Add(holder, subject, reply, body)
//	t.Check(observe, end, sweep) // several times a second
//
// Start reading at table.go.
package pulls

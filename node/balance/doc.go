// Package balance moves clients from servers that have too many to servers that have too few.
//
//	b := balance.New(n, func() bool { return true })
//	defer b.Start()()
//	plan, err := b.Cluster(ctx, false) // on command
//
// Each server decides for itself, once a second. Gossip gives it rough counts. Before it moves a client, it asks
// all members for their exact counts, and tells them which clients to expect.
//
// Start with balancer.go. rule.go decides when and how many, choose.go which clients and where to, and move.go
// follows them until they arrive. docs/balance.md describes the behavior.
package balance

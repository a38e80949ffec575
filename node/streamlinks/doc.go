// Package streamlinks connects replicated streams to the mesh.
//
//	l, err := streamlinks.New(m)
//	l.Attach(cluster.New(cluster.Options{Dial: l.Dial, MayFound: l.MayFound, ...}))
//	l.Update() // when the mesh has started, and whenever its peers change
//	err = l.Drain(ctx)
//
// Every shoal server with a route and with streams gets a link over the cluster port. Gossip takes part only through
// the routes that it finds: a link notices a failure sooner than gossip does, and raft decides what follows from it.
//
// Start reading at links.go.
package streamlinks

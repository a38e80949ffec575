// Package upgrade replaces the process of a running server with a new one, which takes over its connections.
//
// The old process holds a [Successor], and the new process holds a [Predecessor]:
//
//	old process                          new process
//	s, err := process.Start(...)         p, err := upgrade.Inherit(os.Args)
//	err = s.Prepare(ctx, secrets, offer) // reads its settings, makes its node
//	err = s.Proceed(figures)             figures, err := p.Ready(relayTime)
//	node.HandOver(ctx, s.Conn, ...)      node.TakeOver(ctx, p.Conn)
//	err = s.Finish(result, figures)      figures, err = process.Succeed(p); p.Serving()
//	err = process.Retire(signals, relay)
//
// Start with request.go, which has what callers ask for and what they get. messages.go lists what the two processes
// tell each other, and retire.go is the life of the old process afterwards.
package upgrade

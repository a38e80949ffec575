// Package console connects a command to its user: the standard streams, ctrl-C, and text formatted for a terminal.
//
//	ctx, stop := console.UntilInterrupted(ctx)
//	defer stop()
//	fmt.Fprintln(streams.Err, console.Plural(n, "message"), "received")
//
// Start with streams.go.
package console

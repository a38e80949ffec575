// Package chunks carries the archive of a stream as a series of messages, for snapshots and restores.
//
//	out := chunks.NewSender(ctx, local, subject) // an io.Writer
//	err := out.Open(broker, stream, request)
//	last := out.LastMessages(err)
//
//	in := chunks.NewReceiver(ctx, local) // an io.Reader; in.Take handles its subscription
//
// Start reading at sender.go.
package chunks

// Package transfer moves a running node to another process, with all its connections.
//
//	sender, err := transfer.Send(ctx, conn, parts, options) // the old process; on an error it serves on
//	sender.Finish()
//
//	receiver, err := transfer.Receive(ctx, conn, parts) // the new process
//	receiver.Resume()
//
// The old process describes itself in three rounds. Each has only what has changed since the one before, and only the
// last needs a pause. docs/handover.md has the steps and the format.
//
// Start with messages.go, and continue with send.go and receive.go.
package transfer

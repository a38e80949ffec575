// Package migrate copies a stream with its consumers from a running server, the origin, to shoal.
//
//	report, err := migrate.Import(ctx, origin, target, "ORDERS", migrate.Options{Cutover: true})
//
// It is a client of both servers, which need no connection to each other. It writes one archive into a restore on
// the target, so the stream appears there completely or not at all. It creates no consumer on the origin, because
// that could take messages from a work queue.
//
// A [Transfer] does one half of that: it saves a stream in a directory, or restores it from there.
//
// Start reading at import.go.
package migrate

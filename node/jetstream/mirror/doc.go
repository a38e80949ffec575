// Package mirror copies the messages of one stream, the origin, into a stream that names it as its mirror or as
// one of its sources.
//
//	f := mirror.Start(host, stream, source)
//	info := f.Info()
//	f.Stop()
//
// A [Follower] reads through a push consumer that it requests over the JetStream API, so the origin may be in
// any account, domain or kind of server. Its position is stored in the same record as each message, so a crash
// neither skips nor repeats one. It answers flow control only after a sync, because a work queue takes the
// answer as an acknowledgement.
//
// Start reading at follower.go.
package mirror

// Package streams runs durable streams: it logs proposals, applies them once they are on disk, and serves reads.
//
//	e, err := streams.Open(streams.Options{Dir: dir})
//	s := streams.Wait(func(done func(streams.Result)) { e.CreateStream("$G", config, time.Time{}, done) }).Stream
//	p := e.NewPublisher(acknowledge)
//	p.Add(s, &streams.Pub{Subject: subject, Reply: reply, Payload: payload})
//	p.Flush()
//
// All methods are safe for concurrent use. There are three kinds:
//
//   - Proposals are those of [Publisher] and all methods with a done callback, which may be nil. They copy their
//     arguments and never wait for the disk.
//   - Lookups never wait for the disk either: the other methods of [Engine] except Close, Answer and those that
//     change the replicas, and the name, account, configuration and creation time of a [Stream].
//   - Reads are the other methods of [Stream] and [Cursor]. They see only what is synced, and may wait for the disk.
//
// Callbacks run on the goroutine of the stream's replica, in the order of the proposals, with no lock held. They
// may read and propose, but must be short and must not wait for a proposal. File streams and memory streams are in
// different replicas. If the handle does not lead or the engine has stopped, a proposal calls done itself.
//
// Each node has two local groups, for its file streams and its memory streams. In a cluster it also has a [Replica] of
// each shared group that [Engine.AddReplica] names. The engine replicates, repairs and compares them. Which group
// holds a stream, and which nodes hold a group, is up to the caller.
//
// Start reading at engine.go, then at replica.go and member.go.
// docs/streams-engine.md describes the formats and guarantees.
package streams

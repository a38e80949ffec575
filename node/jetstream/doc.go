// Package jetstream serves the JetStream API: it connects the stream engine to the broker.
//
//	s, err := jetstream.New(broker, host, options)
//	go s.Run(ctx) // opens the store and serves until ctx ends or the store fails
//	<-s.Started()
//
// Each account has an intake, which takes publishes and requests in the goroutine that reads them. It only copies:
// publishes into the engine's queue, requests into a lane per stream. So a slow disk never delays a core message.
// The engine reports the results of each write, and their acknowledgements leave as one batch.
//
// Start reading at listen.go. calls.go lists the requests, and mode.go all that differs in a cluster. suspend.go and
// resume.go pass the streams to a new process, and succession.go to a new leader.
//
// # In a cluster
//
// A node serves the streams that it leads (leadership.go). Publishes reach it through its own subscriptions. Every
// other message reaches exactly one entry node through [pubsub.EntryQueue]:
//
//  1. The entry node queues it for its stream (outbound.go), and offers the queue to the leader (forward.go).
//  2. The leader takes all messages or none (accept.go). It executes them and responds as a single node does.
//  3. If there is no such stream, or no leader in time, the entry node executes the request without a stream. So it
//     creates the stream, or responds with the error (clustercalls.go).
//
// A direct get ends at the first node with a replica. Requests about a whole account ask all nodes (survey.go).
package jetstream

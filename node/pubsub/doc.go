// Package pubsub delivers messages to subscribers: it holds accounts and subscriptions, and sends in batches.
//
// A [Broker] has three kinds of sessions. A [Client] is a connected program, a [Route] is another server, and a [Local]
// is a client within the process. Handshakes and logins belong to the caller's [Handler].
//
//	b, err := pubsub.New(options)
//
//	var c pubsub.Client
//	c.Open(b, socket, handler)
//	c.Serve(nil)
//
//	l, err := b.NewLocal(pubsub.LocalOptions{Account: "A"})
//	sid, err := l.Subscribe(pubsub.LocalSubscription{Subject: "orders.>", Handle: f})
//	n, err := l.Publish(messages...)
//
// A [Pusher] sends the messages of streams to their consumers.
//
// In an upgrade, a [Tracker] describes a session as plain data, and [Session.Apply] updates its copy in the new process.
//
// # The path of a message
//
// Start with reader.go. Each connection has one goroutine, its reader. The operations of one read form a batch.
//
//  1. reader.go parses the operations in place.
//  2. publish.go checks a client's message. remote.go handles a peer's.
//  3. cache.go finds the receivers, in the reader's cache or else in the account's index.
//  4. forward.go applies mappings, and passes requests and responses between accounts.
//  5. deliver.go chooses the receivers, with one member per queue group (queuegroup.go).
//  6. batch.go renders the message once for each set of receivers that get the same bytes.
//  7. flush.go sends each receiver its bytes in one write.
//
// A peer gets one copy of a message, however many of its patterns match. The line names the queue groups whose chosen
// member is there. A message from a peer goes only to clients, unless a named group has just lost its last member.
//
// # Guarantees
//
//   - Messages stay in order. A receiver that is in several sets gets a separate buffer. The reader's own connection
//     is written last, so a PONG never overtakes messages.
//   - No message arrives after UNSUB is acknowledged, and a queue group loses none (graceperiod.go).
//   - A cache entry is used only while its stamp from the index is fresh.
//   - Clients that a reload moves to another account miss none of each other's messages (moves.go).
//   - A panic ends only its connection, unless shared state may be inconsistent (panics.go).
//
// # Memory
//
//   - A large batch is flushed in parts (batch.go).
//   - A cache evicts unused subjects (cachelimits.go). An idle client frees its cache and its grown stack.
//   - Accounts are never removed, because peers or a later reload may name them again.
package pubsub

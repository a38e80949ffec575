// Package consumer delivers the messages of streams to clients, and tracks their acknowledgements.
//
//	pool := consumer.NewPool(broker, log, onFailure)
//	account := pool.NewAccount(name, host)
//	c, err := account.Create(stream, description)
//	c.Start()
//
//	c.Pull(reply, header, body) // these only queue, so a sink may call them
//	c.Ack(ack, reply, payload)
//	c.Wake()
//
// A [Consumer] has no goroutine. A request, a new message, a subscriber or its timer wakes it, and a worker of the
// [Pool] gives it a turn. Start with turn.go. One turn does this:
//
//  1. It executes the queued acknowledgements (ack.go) and pull requests (pull.go).
//  2. It finds the messages whose acknowledgements are overdue (redeliver.go).
//  3. It sends one batch (deliver.go) to the waiting requests or to the deliver subject (push.go).
//  4. It reports all changes to the stream as one record (position.go).
//
// # Guarantees
//
//   - A message counts as delivered only if it had a subscriber.
//   - An acknowledgement is confirmed only after it is synced. Deliveries and unconfirmed acknowledgements are
//     synced a few milliseconds later, so a crash may repeat them.
//   - The last attempt that max_deliver permits is synced before it is made (lastattempt.go). It counts even if the
//     node crashes or the subscriber leaves in between.
//   - Delivery waits for a slow client, with or without flow control, unless the subject has a faster subscriber.
//   - A damaged message stops its consumer. It is never skipped, and the consumer goes on when it is healed.
//   - A new leader continues at the committed position. It neither executes nor confirms the acknowledgement of a
//     later delivery, and delivers that message again.
package consumer

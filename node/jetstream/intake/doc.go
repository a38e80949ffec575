// Package intake receives the messages for the streams of an account, and holds them while nothing serves them.
//
//	in, err := intake.Open(broker, account, log)
//	l := in.Listener("ORDERS")
//	l.Serve(publish)
//	l.Subscribe([]string{"orders.>"}, "")
//
//	in.Hold(onFull) // the subscriptions stay, so publishers get no error
//	in.Release()
//
// One sink takes all messages, which keeps them in the order in which a client sent them. Handlers run in the
// goroutine that reads the client, so they must not block.
//
// Start reading at intake.go.
package intake

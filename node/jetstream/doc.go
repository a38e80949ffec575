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
// Start reading at intake.go. calls.go lists the requests.
package jetstream

// Package fastbatch stores series of publishes that share their acknowledgements.
//
//	batches := fastbatch.New(engine, host)
//	err := batches.Publish(stream, pub) // if its reply subject ends in fastbatch.Suffix
//	batches.Stop()
//
// Start reading at batches.go.
package fastbatch

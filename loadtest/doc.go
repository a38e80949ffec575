// Package loadtest measures the throughput and latency of NATS servers from the client side.
//
//	result, err := loadtest.Run(ctx, loadtest.Config{
//		Targets: []loadtest.Target{{URL: "nats://127.0.0.1:4222", Address: "127.0.0.1:4222"}},
//		Mode:    loadtest.PubSub, Pubs: 1, Subs: 1, Subject: "bench", Size: 128,
//		Msgs:    1_000_000, Timeout: 5 * time.Second,
//	}, func(loadtest.Progress) {})
//
// A run also checks that every message arrives once and in order, and identifies the bottleneck.
//
// The client is built directly on [wire] rather than on a client library, because it must use less CPU than
// the server. It encodes and parses messages in batches, with one system call and one timestamp per batch.
//
// Start reading at run.go.
package loadtest

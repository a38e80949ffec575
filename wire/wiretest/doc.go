// Package wiretest generates hostile route traffic for tests.
//
//	input := wiretest.Routed(fuzzBytes, pendingReply)
//
// The generator is in peer.go.
package wiretest

// Package linktest is a network in memory with latency and silent cuts, for tests of links.
//
//	n := linktest.New()
//	hub := link.New(link.Options{Dial: n.Dialer("a"), ...})
//	n.Listen("a", hub.Accept)
//	n.Cut("a", "b") // nothing from a reaches b, and neither gets an error
//	n.HealAll()
//
// It starts no goroutines and waits only on channels and timers, so it works in [testing/synctest].
//
// Start reading at network.go.
package linktest

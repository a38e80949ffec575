// Package throttle limits how often events happen, and how many unauthenticated connections may wait.
//
//	ok, suppressed := rate.Allow(now, 100)       // Rate: 100 events per second
//	ok, suppressed := fair.Allow(now, addr, 100) // FairRate: the same, shared among addresses
//	ok := perKey.Allow(now, "bad password")      // PerKey: one event per key and minute
//
//	ticket := lobby.Enter(addr, disconnect) // Lobby: evicts a connection when it is full
//	ticket.Leave()
//
// All types are safe for concurrent use. None of them sleeps or starts a goroutine.
//
// Start reading at rate.go.
package throttle

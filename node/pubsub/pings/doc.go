// Package pings keeps track of the PINGs and PONGs of a connection.
//
// [Liveness] decides when to ping and when to give up. [Counter] tells which PING a PONG answers. The zero values are
// ready to use, by any goroutine.
//
// Start reading at liveness.go.
package pings

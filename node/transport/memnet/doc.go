// Package memnet is a network in memory, so that tests can run servers without sockets.
//
//	n := memnet.New()
//	l, err := n.Listen(ctx, "tcp", "127.0.0.1:0")
//	c, err := n.DialContext(ctx, "tcp", l.Addr().String())
//	p, err := n.ListenPacket(ctx, "udp", l.Addr().String())
//	n.Break(l.Addr().String()) // resets c, fails new dials and drops packets
//	n.Heal(l.Addr().String())
//
// Connections behave like TCP: they have a bounded buffer, deadlines and CloseWrite, and they return the errors of
// package net. Every IP address is local. The only host name is "localhost".
//
// The package starts no goroutines and waits only on channels and timers, so it works in [testing/synctest].
//
// Start reading at network.go.
package memnet

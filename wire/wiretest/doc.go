// Package wiretest lets tests talk to a server in raw protocol bytes.
//
//	c := wiretest.Open(t, netConn, wiretest.ConnectQuiet)
//	c.Send("SUB a 1\r\nPUB a 2\r\nhi\r\n")
//	c.Want(wiretest.Msg("a", "1", "hi"))
//
// [Eventually] polls for a condition, [Log] collects log output, and [Routed] generates hostile route traffic.
// [RouteHandshake] acts as a nats-server, [Script] controls each read of a server, and [Guess] sends wrong logins.
//
// Start with conn.go.
package wiretest

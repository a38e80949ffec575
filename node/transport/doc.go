// Package transport moves the bytes of a connection: it reads available input, writes as much as the socket takes,
// and queues the rest within limits. It does not parse the bytes.
//
// All connections of a node share an [Engine]. One goroutine per connection, its reader, runs a loop like this:
//
//	var c transport.Conn
//	c.Open(engine, socket, id, owner, limits)
//	for {
//		if err := c.Fill(0); err != nil && err != transport.ErrWoken {
//			c.End(&transport.Ending{Reason: transport.ReasonReadError, Err: err})
//			break
//		}
//		c.Advance(parse(c.Unread()))
//	}
//	c.Close(nil, func() {})
//
// Any goroutine may call [Conn.Send], which never blocks, and [Conn.End] or [Conn.Cut]. A reader sends a batch to many
// connections through a [Sender]. Bytes that a socket does not take become its backlog, and a temporary goroutine
// writes them. [Limits] bound each backlog, and the engine's budget bounds their sum.
//
// [Conn.StartTLS], [Conn.Compress] and [AcceptWebSocket] add an encoding. [ToSink] and [ToWriter] replace the socket
// within the process, and package memnet replaces it in tests.
//
// An upgrade stops all readers with [Engine.Freeze]. [Conn.Restore] continues a socket in the new process, and a [Relay]
// stands in for one that cannot go there.
//
// Start reading at conn.go, then read.go and outbound.go.
package transport

package transport

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"
)

// Conn is one connection. One goroutine, its reader, reads and closes it. Any goroutine may send to it or end it.
type Conn struct {
	// ID is the number of the connection, and Start the time at which it was opened.
	ID    uint64
	Start time.Time

	engine *Engine
	owner  Owner
	limits *atomic.Pointer[Limits]
	sink   Sink // nil for a socket
	out    outbound
	sock   socket
	in     inbound

	remote     string
	proxied    atomic.Pointer[string] // replaces remote; nil without a proxy
	encryption atomic.Pointer[tls.ConnectionState]
	ending     atomic.Pointer[Ending]

	heard    atomic.Int64 // when bytes came last, in Unix nanoseconds
	doubted  atomic.Int64 // when CheckSilence found the connection silent; 0 if it has not
	stalls   atomic.Uint64
	detached atomic.Bool // the socket has a new owner
	hasRoom  bool        // the reader has memory for a large message, or waits for it
}

// Owner is the layer above a connection. None of its methods is called for every message.
type Owner interface {
	// Idle is called by the reader before it waits.
	Idle()
	// Sending shows bytes that are about to be sent, if the engine traces.
	Sending(b []byte)
	// Slow is called when the connection is cut as a slow consumer.
	Slow()
	// Silent is called when [Conn.CheckSilence] finds that nothing has come.
	Silent()
}

// Limits bound the backlog of a connection. All connections of one kind share them.
type Limits struct {
	// MaxPending is the backlog in bytes above which the connection is cut. Publishers are slowed down from
	// three quarters of it.
	MaxPending int
	// WriteDeadline is how long a blocked write may take.
	WriteDeadline time.Duration
	// NoStall drops messages for the connection instead of slowing down their publishers.
	NoStall bool
	// DropAbove, if positive, is the backlog above which everything is dropped. Such a connection is never
	// cut, and never slows down a publisher.
	DropAbove int
	// Patient is for a connection that carries the messages of many clients. It may exceed MaxPending while
	// the budget lasts, its reader is never held up, and a shutdown waits for its backlog.
	Patient bool
}

// Open sets up a zero Conn on nc. The caller may store new limits at any time.
func (c *Conn) Open(e *Engine, nc net.Conn, id uint64, owner Owner, limits *atomic.Pointer[Limits]) {
	c.ID, c.Start, c.remote = id, time.Now(), nc.RemoteAddr().String()
	c.engine, c.owner, c.limits = e, owner, limits
	c.sock.init(nc)
	c.in.init(&c.sock, &e.buffers, owner.Idle)
	switch nc := nc.(type) {
	case *frames:
		nc.init(c)
	case *secured:
		nc.pool, nc.in.pool = &e.buffers, &e.buffers
		c.encryption.Store(new(nc.tls.ConnectionState()))
	case *localConn:
		c.sink = nc.sink
	}
}

func (c *Conn) writeDeadline() time.Duration { return c.limits.Load().WriteDeadline }

// pending returns the backlog in bytes.
func (c *Conn) pending() int {
	if c.sink != nil {
		return c.sink.Pending()
	}
	return c.out.waiting()
}

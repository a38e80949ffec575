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

	lastInput      atomic.Int64 // time of the last input, in Unix nanoseconds
	silentSince    atomic.Int64 // time at which CheckSilence last found no input; 0 if no check is pending
	stalls         atomic.Uint64
	relay          atomic.Pointer[Relay] // set by Disown
	resting        atomic.Bool           // see gate
	moved          atomic.Bool           // another process serves the connection
	skipsGate      bool
	hasReservation bool // the reader holds or awaits memory for a large message
}

// Owner is the layer above a connection. None of its methods is called for every message.
type Owner interface {
	// Idle is called by the reader before it waits.
	Idle()
	// Sending receives the bytes that are about to be sent, if tracing is on.
	Sending(b []byte)
	// Slow is called when the connection is cut as a slow consumer.
	Slow()
	// Silent is called when [Conn.CheckSilence] confirms that the peer has sent nothing.
	Silent()
}

// Open sets up a zero Conn on nc. The caller may store new limits at any time.
func (c *Conn) Open(e *Engine, nc net.Conn, id uint64, owner Owner, limits *atomic.Pointer[Limits]) {
	c.ID, c.Start, c.remote = id, time.Now(), nc.RemoteAddr().String()
	c.init(e, nc, owner, limits)
}

func (c *Conn) init(e *Engine, nc net.Conn, owner Owner, limits *atomic.Pointer[Limits]) {
	c.engine, c.owner, c.limits = e, owner, limits
	c.sock.init(nc)
	c.in.init(&c.sock, &e.buffers, owner.Idle)
	switch nc := nc.(type) {
	case *wsStream:
		nc.init(c)
	case *localConn:
		c.sink = nc.sink
	}
}

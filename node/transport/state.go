package transport

import (
	"bytes"
	"net"
	"time"
)

// State describes a connection as plain data.
type State struct {
	ID    uint64
	Start time.Time
	// RemoteAddr is the address of the other side, as a proxy reports it if there is one.
	RemoteAddr string
	// LastInput is when bytes came last and LastSent when messages were sent last, in Unix nanoseconds.
	LastInput, LastSent int64
	// OutMsgs counts the messages sent, and OutBytes their payloads.
	OutMsgs, OutBytes uint64
	// Stalls counts how often the reader was held up for a slow receiver.
	Stalls uint64
	// Pending is the backlog in bytes.
	Pending int
	// TLSVersion and TLSCipher are 0 without TLS.
	TLSVersion, TLSCipher uint16
}

// State describes the connection. Any goroutine may call it.
func (c *Conn) State() State {
	s := State{ID: c.ID, Start: c.Start, RemoteAddr: c.RemoteAddr(), LastInput: c.heard.Load(), Stalls: c.stalls.Load()}
	c.out.describe(&s)
	if t := c.TLS(); t != nil {
		s.TLSVersion, s.TLSCipher = t.Version, t.CipherSuite
	}
	return s
}

// Hijack gives up the connection and returns its byte stream, with TLS if it has any, and the unread bytes. The
// reader calls it in place of Close. The backlog is written first; if that takes too long, the stream is closed.
func (c *Conn) Hijack() (nc net.Conn, unread []byte) {
	if !c.flush(flushTime) {
		c.Cut(&Ending{Reason: ReasonSlowWrite})
	}
	c.sock.nc.SetWriteDeadline(time.Time{})
	unread = bytes.Clone(c.in.unread())
	c.in.release()
	c.leaveRoom()
	return c.sock.stream(), unread
}

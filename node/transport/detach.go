package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"
)

// CanDetach returns nil if [Conn.Detach] is possible, and otherwise the reason. Any goroutine may call it once the
// handshakes are over. The connection can still fail between the two calls.
//
// WebSocket and compressed connections cannot be detached. [Conn.End] interrupts the reader, and their decoders
// cannot resume an interrupted read. The error then wraps [errors.ErrUnsupported].
func (c *Conn) CanDetach() error {
	switch cut, compressed := c.writeStatus(); {
	case cut:
		return c.closedError()
	case compressed:
		return fmt.Errorf("transport: cannot detach a compressed connection: %w", errors.ErrUnsupported)
	case c.sock.ws != nil:
		return fmt.Errorf("transport: cannot detach a WebSocket connection: %w", errors.ErrUnsupported)
	}
	return nil
}

func (c *Conn) closedError() error {
	return fmt.Errorf("transport: cannot detach connection %d: %w", c.ID, net.ErrClosed)
}

// Detach gives up the connection and returns its open socket, without deadlines, and its state for [Conn.Restore].
// The reader calls it in place of Close, after [Conn.End]. Bytes that are sent later are dropped, and a later Cut
// or Close leaves the socket alone.
//
// A blocked write is interrupted, and State.Unsent begins with the first unwritten byte. With TLS, Detach instead
// waits for the current write, up to the write deadline, and returns the decrypted stream.
//
// Detach always frees the connection's memory. On an error it also closes the socket.
func (c *Conn) Detach() (net.Conn, State, error) {
	defer c.release()
	var unsent []byte
	err := c.CanDetach()
	if err == nil {
		unsent, err = c.stopWriter()
	}
	if err != nil {
		c.Cut(&Ending{Reason: ReasonWriteError, Err: err})
		return nil, State{}, err
	}
	c.Cork(false)
	c.sock.nc.SetDeadline(time.Time{})
	if t := c.sock.tls; t != nil {
		t.in.shrink()
	}
	s := c.State()
	s.Unread = append(s.Unread, c.in.unread()...)
	s.Unsent, s.Pending = unsent, len(unsent)
	return c.sock.stream(), s, nil
}

// Restore is [Conn.Open] from a state. On an error it has touched neither c nor nc.
//
// It starts to write s.Unsent at once, ahead of all later bytes. [Conn.Unread] returns s.Unread, which the reader
// should consume before it calls Fill. [Conn.State] returns s without these two, and with the current backlog.
//
// If s has TLS and nc does not, a relay is taken to do the encryption. [Conn.TLS] then has no certificates.
func (c *Conn) Restore(e *Engine, nc net.Conn, s State, owner Owner, limits *atomic.Pointer[Limits]) error {
	if err := s.Validate(); err != nil {
		return err
	}
	if s.Pending != len(s.Unsent) { // a snapshot from Conn.State lacks the backlog
		return s.pendingError()
	}
	switch nc := nc.(type) {
	case nil:
		return errors.New("transport: cannot restore a connection without a socket")
	case *tlsStream:
		if t := nc.tls.ConnectionState(); t.Version != s.TLSVersion || t.CipherSuite != s.TLSCipher {
			return errors.New("transport: invalid state: TLSVersion and TLSCipher do not match the stream")
		}
	case *localConn:
		if nc.sink != nil && len(s.Unsent) > 0 {
			return errors.New("transport: invalid state: Unsent must be empty for a sink")
		}
	}
	c.Open(e, nc, s.ID, owner, limits)
	c.Start, c.remote = s.Start, s.RemoteAddr
	c.lastInput.Store(s.LastInput)
	c.stalls.Store(s.Stalls)
	if s.TLSVersion != 0 && c.TLS() == nil {
		c.encryption.Store(&tls.ConnectionState{HandshakeComplete: true, Version: s.TLSVersion, CipherSuite: s.TLSCipher})
	}
	c.in.preload(s.Unread)
	c.resumeWriter(&s)
	return nil
}

// Hijack gives up the connection and returns its byte stream, with TLS if it has any, and the unread bytes. The
// reader calls it in place of Close. The backlog is written first; if that takes too long, the stream is closed.
func (c *Conn) Hijack() (nc net.Conn, unread []byte) {
	if !c.flush(flushTimeout) {
		c.Cut(&Ending{Reason: ReasonSlowWrite})
	}
	c.sock.nc.SetWriteDeadline(time.Time{})
	unread = bytes.Clone(c.in.unread())
	c.in.release()
	c.releaseReservation()
	return c.sock.stream(), unread
}

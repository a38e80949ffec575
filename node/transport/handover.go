package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// Certificates are those that the peer has presented, the leaf first.
type Certificates struct {
	Chain    [][]byte `state:"1"`
	Verified bool     `state:"2"`
}

// Certificates returns the peer's certificates, for [Conn.Restore].
func (c *Conn) Certificates() (all Certificates) {
	if t := c.TLS(); t != nil {
		all.Verified = len(t.VerifiedChains) > 0
		for _, cert := range t.PeerCertificates {
			all.Chain = append(all.Chain, cert.Raw)
		}
	}
	return all
}

// NeedsRelay reports whether another process cannot use the socket, because this one encodes its bytes or there is
// no socket. Any goroutine may call it once the handshakes are over.
func (c *Conn) NeedsRelay() bool { return c.sock.raw == nil || !c.sock.isPlain() }

// CopySocket returns a second descriptor of a socket that needs no relay. The error wraps [net.ErrClosed] if the
// connection has ended.
func (c *Conn) CopySocket() (f *os.File, err error) {
	var fd int
	if closed := c.sock.raw.Control(func(old uintptr) { fd, err = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); closed != nil {
		return nil, closed
	}
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), "socket"), nil
}

// Disown records that another process serves the connection, through r unless that is nil. Later sends are dropped.
// The reader must be resting in a frozen engine. Without a relay, [Conn.Cut] frees this process's copy of the socket.
func (c *Conn) Disown(r *Relay) {
	c.out.refuse()
	c.relay.Store(r)
	c.moved.Store(true)
	if r != nil {
		close(r.decided)
	}
}

// FinishReading is the reader's last call after [ErrMoved].
func (c *Conn) FinishReading() {
	c.releaseReservation()
	if r := c.relay.Load(); r != nil {
		c.engine.Goroutines.Go(r.copyInput) // a new goroutine has a small stack
	} else {
		c.in = inbound{pool: c.in.pool} // the buffer stays out of the pool, because a backlog may still need it
	}
}

// Restore is [Conn.Open] for a socket that another process may still use. Nothing is written before
// [Conn.ResumeWriting], and the reader begins with [Conn.AwaitTurn]. If s has TLS, a relay does the encryption.
func (c *Conn) Restore(e *Engine, nc net.Conn, s *State, certs Certificates, owner Owner, limits *atomic.Pointer[Limits]) error {
	if s.TLSVersion != 0 {
		t := &tls.ConnectionState{HandshakeComplete: true, Version: s.TLSVersion, CipherSuite: s.TLSCipher}
		for _, der := range certs.Chain {
			cert, err := x509.ParseCertificate(der)
			if err != nil {
				return fmt.Errorf("transport: invalid state: %w", err)
			}
			if t.PeerCertificates = append(t.PeerCertificates, cert); certs.Verified {
				t.VerifiedChains = [][]*x509.Certificate{t.PeerCertificates}
			}
		}
		c.encryption.Store(t)
	}
	c.ID, c.Start, c.remote = s.ID, s.Start, s.RemoteAddr
	if s.Proxied {
		c.SetRemoteAddr(s.RemoteAddr)
	}
	c.init(e, nc, owner, limits)
	c.resting.Store(true)
	c.HoldWriting()
	return nil
}

// Update gives a restored connection its counters, and the bytes that the other process has read but not consumed.
// The reader must not have had its turn.
func (c *Conn) Update(s *State, unread []byte) {
	c.lastInput.Store(s.LastInput)
	c.stalls.Store(s.Stalls)
	c.out.setCounters(s)
	if len(unread) > 0 {
		c.in.release()
		c.in.preload(unread)
		c.Wake()
	}
}

// ExpectUnread makes the reader of a restored connection wait for a [Backlog] with the unread bytes. The engine must be
// frozen, and the reader must not have had its turn.
func (c *Conn) ExpectUnread() {
	c.engine.gate.unreadDue.Store(c, make(chan struct{}))
	c.Wake()
}

// AwaitTurn makes the reader of a restored connection wait until it may have input and the engine is thawed. It
// consumes nothing. Readers start before the pause of an upgrade, and silent ones cost nothing at its end.
func (c *Conn) AwaitTurn() error {
	peeked := false
	_ = c.sock.raw.Read(func(fd uintptr) bool { // the next read reports any error
		if peeked {
			return true
		}
		peeked = true
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		return err != syscall.EAGAIN
	})
	if err := c.Pass(); err != nil {
		return err
	}
	if due, ok := c.engine.gate.unreadDue.Load(c); ok {
		<-due.(chan struct{})
	}
	if e := c.Ending(); e != nil && !e.isPlanned() {
		return e // the unread bytes of a refused client must not be executed
	}
	return nil
}

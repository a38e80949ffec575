package transport

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// StartsTLS reports whether b begins a TLS handshake. No other protocol on a node's ports starts with the
// same byte.
func StartsTLS(b []byte) bool { return len(b) > 0 && b[0] == 0x16 }

// StartTLS runs a TLS handshake and encrypts the connection from then on. Unread bytes count as the start of
// the handshake. side is [tls.Server] or [tls.Client].
func (c *Conn) StartTLS(t *TLSOptions, config *tls.Config, side func(net.Conn, *tls.Config) *tls.Conn) error {
	c.sock.nc.SetDeadline(time.Now().Add(t.HandshakeTimeout()))
	if e := c.ending.Load(); e != nil { // End stores the ending before it sets the deadline
		return e
	}
	s := newTLSStream(c.sock.nc, c.in.unread(), &c.engine.buffers, config, side)
	c.in.release()
	if err := t.handshake(s); err != nil {
		return &Ending{Reason: ReasonTLSHandshake, Err: err}
	}
	c.sock.nc.SetDeadline(time.Time{})
	if e := c.ending.Load(); e != nil {
		return e
	}
	c.sock.tls = s
	state := s.tls.ConnectionState()
	c.encryption.Store(&state)
	return nil
}

// handshake runs the handshake of s, checks the pinned keys, and explains any failure.
func (t *TLSOptions) handshake(s *tlsStream) error {
	err := s.handshake()
	var record tls.RecordHeaderError
	switch {
	case err == nil:
	case isTimeout(err):
		return fmt.Errorf("no TLS handshake within %v: %w", t.HandshakeTimeout(), err)
	case errors.As(err, &record):
		return fmt.Errorf("the other side does not use TLS: %w", err)
	default:
		return fmt.Errorf("TLS handshake: %w", err)
	}
	if err := t.CheckPin(s.tls.ConnectionState().PeerCertificates); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	return nil
}

var errNotPinned = errors.New("the public key of the other side is not among the pinned ones")

// CheckPin returns an error if keys are pinned and the peer's public key is not among them. The error
// includes the hash that would admit the peer.
func (t *TLSOptions) CheckPin(chain []*x509.Certificate) error {
	if len(t.PinnedCerts) == 0 {
		return nil
	}
	if len(chain) == 0 {
		return errNotPinned
	}
	hash := sha256.Sum256(chain[0].RawSubjectPublicKeyInfo)
	pin := hex.EncodeToString(hash[:])
	if _, ok := t.PinnedCerts[pin]; !ok {
		return fmt.Errorf("%w; its hash is %s", errNotPinned, pin)
	}
	return nil
}

// Certificate returns the peer's verified certificate, or nil if there is none.
func (c *Conn) Certificate() *x509.Certificate {
	if state := c.encryption.Load(); state != nil && len(state.VerifiedChains) > 0 {
		return state.PeerCertificates[0]
	}
	return nil
}

// IsProbe reports whether a TLS handshake failed because the peer never began one, as in a load balancer's
// health check.
func (e *Ending) IsProbe() bool {
	var record tls.RecordHeaderError
	return e.Reason == ReasonTLSHandshake &&
		(isTimeout(e.Err) || errors.Is(e.Err, io.EOF) || errors.As(e.Err, &record) && record.Conn != nil)
}

// TLS returns the state of the connection's TLS, or nil if it is not encrypted.
func (c *Conn) TLS() *tls.ConnectionState { return c.encryption.Load() }

// EndUnpinned ends an encrypted connection if t pins public keys and the peer's key is not among them. It
// reports whether it did. t may be nil.
func (c *Conn) EndUnpinned(t *TLSOptions) bool {
	if state := c.TLS(); state == nil || t == nil || t.CheckPin(state.PeerCertificates) == nil {
		return false
	}
	c.End(&Ending{Reason: ReasonTLSHandshake, Err: errNotPinned})
	return true
}

// ClientTLS runs the client side of a TLS handshake on a stream that is not a [Conn]. The deadline of nc bounds it.
func (e *Engine) ClientTLS(nc net.Conn, t *TLSOptions, config *tls.Config) (net.Conn, error) {
	s := newTLSStream(nc, nil, &e.buffers, config, tls.Client)
	if err := t.handshake(s); err != nil {
		return nil, err
	}
	return s, nil
}

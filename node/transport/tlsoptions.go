package transport

import (
	"cmp"
	"crypto/tls"
	"errors"
	"time"
)

// DefaultTLSTimeout bounds a TLS handshake.
const DefaultTLSTimeout = 2 * time.Second

// TLSOptions configure the encryption of connections.
type TLSOptions struct {
	// Config returns the TLS configuration: certificates, client authentication and versions. It is called
	// for each new connection, so the result may change while the node runs. Routes use it as both client and
	// server, so it needs RootCAs and ClientCAs there.
	Config func() *tls.Config
	// Timeout bounds the handshake; 0 is [DefaultTLSTimeout].
	Timeout time.Duration
	// HandshakeFirst puts the handshake before INFO. If HandshakeDelay is set, a client that begins no
	// handshake within that time gets INFO in clear text.
	HandshakeFirst bool
	HandshakeDelay time.Duration
	// MapUser accepts a connecting peer whose certificate names the cluster's user. CheckKnownURLs accepts a
	// peer whose certificate is valid for a host name in the cluster's Routes or Join. Either match replaces
	// the password. Both apply only to routes.
	MapUser, CheckKnownURLs bool
	// AllowPlain serves clients without TLS as well.
	AllowPlain bool
	// PinnedCerts holds the SHA-256 hashes, in lower-case hex, of the public keys (SPKI) that a peer may
	// have. An empty set allows all keys.
	PinnedCerts map[string]struct{}
	// RateLimit is the maximum number of handshakes per second; 0 is no limit.
	RateLimit int
}

// Validate returns an error if the options are unusable.
func (t *TLSOptions) Validate() error {
	switch {
	case t.Config == nil:
		return errors.New("there is no certificate")
	case t.Timeout < 0 || t.HandshakeDelay < 0:
		return errors.New("a timeout is negative")
	}
	return nil
}

// HandshakeTimeout returns Timeout or its default.
func (t *TLSOptions) HandshakeTimeout() time.Duration { return cmp.Or(t.Timeout, DefaultTLSTimeout) }

// HasCertificate reports whether the node can serve TLS itself, without a proxy in front of it.
func (t *TLSOptions) HasCertificate() bool {
	config := t.Config()
	return len(config.Certificates) > 0 || config.GetCertificate != nil || config.GetConfigForClient != nil
}

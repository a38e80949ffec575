package certs

import "time"

// Files holds the TLS settings that an operator configures. It is plain data; [Load] and [LoadMutual] build a
// [Source] from it. The zero value of a field is its default.
type Files struct {
	// CertFile holds the certificate, followed by its intermediate certificates. KeyFile holds the private
	// key. Both are PEM files.
	CertFile, KeyFile string
	// Certs lists several certificates instead of CertFile and KeyFile. Each client gets the first one that
	// it supports.
	Certs []Pair
	// CAFile is a PEM file with the trusted certificate authorities. Empty means the system's roots.
	CAFile string
	// Verify requires a client certificate.
	Verify bool
	// VerifyAndMap implies Verify and maps the certificate to a user. Between nodes, the certificate must
	// identify the cluster user.
	VerifyAndMap bool
	// CheckKnownURLs admits a peer whose certificate matches a configured host name of the cluster.
	CheckKnownURLs bool
	// Insecure disables certificate verification on outgoing connections.
	Insecure bool
	// MinVersion is 1.2, the default, or 1.3.
	MinVersion string
	// CipherSuites names the allowed cipher suites for TLS 1.2, such as
	// TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Empty allows all secure suites.
	CipherSuites []string
	// CurvePreferences names the allowed key exchanges, such as X25519 or CurveP256. Empty means the
	// defaults.
	CurvePreferences []string
	// PinnedCerts lists the allowed public keys of the other side, as hexadecimal SHA-256 hashes of the
	// DER-encoded SubjectPublicKeyInfo. Empty allows all keys.
	PinnedCerts []string
	// Timeout limits the handshake. 0 means the node's default.
	Timeout time.Duration
	// HandshakeFirst performs the TLS handshake before INFO is sent. HandshakeDelay, if set, is how long the
	// server waits for the handshake before it falls back to the usual order.
	HandshakeFirst bool
	HandshakeDelay time.Duration
	// AllowPlain also serves clients without TLS. The certificate is then optional: a proxy may terminate
	// TLS, and the server must still announce TLS to clients that require it.
	AllowPlain bool
	// RateLimit limits the handshakes per second. 0 means no limit.
	RateLimit int
}

// HasCertificate reports whether a certificate is configured. Serving TLS requires one.
func (f *Files) HasCertificate() bool { return f.CertFile != "" || f.KeyFile != "" || len(f.Certs) > 0 }

// Pair names the files of a certificate and its key.
type Pair struct{ CertFile, KeyFile string }

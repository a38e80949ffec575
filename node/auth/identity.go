package auth

import (
	"cmp"
	"crypto/x509"
)

// Credentials holds the authentication data of a connecting client. Omitted fields are empty.
type Credentials struct {
	User     string
	Password string
	Token    string
	// NKey is a public key. Signature is the base64 signature of Nonce, made with the private key.
	NKey      string
	Signature string
	// Nonce is the challenge that the server sent to the client.
	Nonce string
	// Certificate is the client's verified TLS certificate, or nil.
	Certificate *x509.Certificate
	// ConnectionType is the type of the client's connection. Empty means STANDARD.
	ConnectionType string
	// Suspect reports whether the client's address is likely guessing; see [Limiter.IsSuspect]. If so, its
	// hash runs slowly and outside the regular queue. Nil means not suspect.
	Suspect func() bool
}

func (c Credentials) isSuspect() bool { return c.Suspect != nil && c.Suspect() }

// Empty reports whether the client sent no credentials.
func (c Credentials) Empty() bool {
	return c.User == "" && c.Password == "" && c.Token == "" && c.NKey == "" && c.Signature == ""
}

// Identity describes an admitted client.
type Identity struct {
	// User is the user name, which is safe to display. It is empty for a token.
	User string
	// Account names the client's account. Empty means the global account.
	Account string
	// Rules are the client's permissions. Nil allows everything.
	Rules *Rules
	// configured is the user's configuration, with the secret. Renew compares it with a new configuration.
	configured *User
	// restored replaces the secret of configured in an identity from [IdentityState.Identity].
	restored *secretDigest
	// connection is the client's connection type.
	connection string
	// proven is false for a client without credentials. mapped is true if a certificate identified the user.
	proven, mapped bool
}

// Proven reports whether credentials established the identity. It is false for a client that was admitted
// regardless of its credentials.
func (id *Identity) Proven() bool { return id != nil && id.proven }

// StandardConnection is the default connection type.
const StandardConnection = "STANDARD"

func connectionOf(c Credentials) string { return cmp.Or(c.ConnectionType, StandardConnection) }

package auth

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
)

// IdentityState describes an [Identity] as plain data, without its secret and its permissions.
type IdentityState struct {
	User    string `state:"1"`
	Account string `state:"2"`
	// ConnectionType is the type of the client's connection.
	ConnectionType string `state:"3"`
	// Configured is set if an authenticator of this package issued the identity. NKey is set if User is a public key.
	Configured bool `state:"4"`
	NKey       bool `state:"5"`
	// Proven is set if credentials established the identity. Mapped is set if a certificate identified the user.
	Proven bool `state:"6"`
	Mapped bool `state:"7"`
	// Restricted is set if the identity had permissions.
	Restricted bool `state:"8"`
	// Digest is an HMAC of the configured secret of a proven user. Without the key, it is useless for guessing.
	Digest []byte `state:"9"`
}

// secretDigest recognizes a secret without holding it.
type secretDigest struct{ key, sum []byte }

// Digest returns a keyed digest of a secret. It includes the user, so that two users with one password have
// different digests.
func Digest(key []byte, user, secret string) []byte {
	mac := hmac.New(sha256.New, key)
	name := sha256.Sum256([]byte(user))
	mac.Write(name[:])
	mac.Write([]byte(secret))
	return mac.Sum(nil)
}

// hasSecret reports whether the identity was issued for this configured secret.
func (id *Identity) hasSecret(secret string) bool {
	if d := id.restored; d != nil {
		return hmac.Equal(d.sum, Digest(d.key, id.User, secret))
	}
	return id.configured.Password == secret
}

// State describes the identity, or returns nil for nil. key is a random secret that must be kept apart from the
// state. Without a key there is no Digest, and the state is only for display.
func (id *Identity) State(key []byte) *IdentityState {
	if id == nil {
		return nil
	}
	s := &IdentityState{
		User: id.User, Account: id.Account, ConnectionType: id.connection,
		Proven: id.proven, Mapped: id.mapped, Restricted: id.Rules != nil,
	}
	if u := id.configured; u != nil {
		s.Configured, s.NKey = true, u.NKey != ""
		if id.proven && len(key) > 0 {
			s.Digest = Digest(key, id.User, u.Password)
		}
	}
	return s
}

// Validate returns an error that names the first missing or invalid field. A nil state is valid.
func (s *IdentityState) Validate() error {
	switch {
	case s == nil:
	case s.Proven && len(s.Digest) != sha256.Size:
		return errors.New("auth: invalid state: Digest is missing or has the wrong length")
	case !s.Proven && (s.Mapped || len(s.Digest) > 0):
		return errors.New("auth: invalid state: Proven is missing")
	case !s.Configured && (s.Proven || s.NKey):
		return errors.New("auth: invalid state: Configured is missing")
	case s.Proven && s.ConnectionType == "":
		return errors.New("auth: invalid state: ConnectionType is missing")
	case s.User == "" && (s.NKey || s.Mapped):
		return errors.New("auth: invalid state: User is missing")
	}
	return nil
}

// Identity returns the identity to pass to [Users.Renew], or nil for nil. key is the key given to [Identity.State].
// The rules of a restricted identity deny everything, so an authenticator that does not replace them grants nothing.
func (s *IdentityState) Identity(key []byte) *Identity {
	if s == nil {
		return nil
	}
	id := &Identity{
		User: s.User, Account: s.Account, connection: s.ConnectionType,
		proven: s.Proven, mapped: s.Mapped, restored: &secretDigest{key, s.Digest},
	}
	switch {
	case s.NKey:
		id.configured = &User{NKey: s.User, Account: s.Account}
	case s.Configured:
		id.configured = &User{Name: s.User, Account: s.Account}
	}
	if s.Restricted {
		none := SubjectRules{Deny: []string{">"}}
		id.Rules = NewRules(&Permissions{Publish: none, Subscribe: none})
	}
	return id
}

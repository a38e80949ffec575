package auth

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"
)

// Users authenticates clients. It is safe for concurrent use and immutable, except for its cache of password
// checks.
type Users struct {
	// single is set if the configuration has just a user or a token. Otherwise names and keys hold the users.
	single    *userEntry
	token     bool
	names     map[string]*userEntry
	keys      map[string]*userEntry
	anonymous *userEntry // the user for clients without credentials
	mapping   bool       // certificates identify the users

	// distinguished holds the users whose names are distinguished names, in configuration order.
	distinguished []*userEntry

	passwords *verifier
}

// userEntry is a configured user with its compiled rules and parsed name.
type userEntry struct {
	user  *User
	rules *Rules
	name  distinguishedName
}

// allowsConnection reports whether the user may use the given connection type.
func (e *userEntry) allowsConnection(connection string) bool {
	return len(e.user.ConnectionTypes) == 0 || slices.ContainsFunc(e.user.ConnectionTypes, func(t string) bool {
		return strings.EqualFold(t, connection)
	})
}

// New returns an authenticator for c, or the first error in c. The caller must not modify c afterwards.
func New(c Config) (*Users, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	u := &Users{
		names:   make(map[string]*userEntry),
		keys:    make(map[string]*userEntry),
		mapping: c.MapCertificates,
	}
	defaults := NewRules(c.Permissions)
	var secrets []string
	if len(c.Users) == 0 {
		u.token = c.Token != ""
		u.single = &userEntry{user: &User{Name: c.User, Password: cmp.Or(c.Token, c.Password)}, rules: defaults}
		secrets = append(secrets, u.single.user.Password)
	}
	for i := range c.Users {
		user := &c.Users[i]
		e := &userEntry{user: user, rules: defaults}
		if user.Permissions != nil {
			e.rules = NewRules(user.Permissions)
		}
		if user.NKey != "" {
			u.keys[user.NKey] = e
			continue
		}
		u.names[user.Name] = e
		secrets = append(secrets, user.Password)
		if name, ok := parseName(user.Name); ok && c.MapCertificates {
			e.name = name
			u.distinguished = append(u.distinguished, e)
		}
	}
	if c.NoAuthUser != "" {
		u.anonymous = cmp.Or(u.keys[c.NoAuthUser], u.names[c.NoAuthUser])
	}
	u.passwords = newVerifier(secrets)
	return u, nil
}

// Authenticate returns the identity for the credentials. The error is [ErrDenied] for all wrong credentials,
// or wraps [ErrBusy].
//
// An nkey takes precedence. Otherwise, with [Config.MapCertificates], only the certificate identifies the
// user, and a user with a password must present that too.
func (u *Users) Authenticate(c Credentials) (*Identity, error) {
	connection := connectionOf(c)
	if u.single != nil {
		return u.authenticateSingle(c, connection)
	}
	c = u.relevant(c)
	if e := u.anonymous; e != nil && c.Empty() && u.allowsAnonymous(e) {
		if !e.allowsConnection(connection) {
			return nil, ErrDenied
		}
		return u.identity(e, connection, false), nil
	}
	if c.NKey != "" {
		e := u.keys[c.NKey]
		switch {
		case e == nil || !e.allowsConnection(connection):
			return nil, ErrDenied
		case e != u.anonymous && !hasValidSignature(c):
			return nil, ErrDenied
		}
		return u.identity(e, connection, e != u.anonymous), nil
	}
	name := c.User
	e := u.names[name]
	if u.mapping {
		e = nil
		if c.Certificate != nil {
			e = u.certificateUser(c.Certificate, connection)
		}
		if e == nil {
			return nil, ErrDenied
		}
		name = e.user.Name
	}
	if err := u.passwords.verify(name, secretOf(e), c.Password, c.isSuspect); err != nil {
		return nil, err
	}
	if e == nil || !e.allowsConnection(connection) {
		return nil, ErrDenied
	}
	return u.identity(e, connection, true), nil
}

// relevant clears the fields of c that have no effect in this configuration.
func (u *Users) relevant(c Credentials) Credentials {
	if len(u.keys) == 0 {
		c.NKey = ""
	}
	if c.NKey == "" {
		c.Signature = "" // meaningless without a key
	}
	return c
}

func (u *Users) authenticateSingle(c Credentials, connection string) (*Identity, error) {
	name, presented := c.User, c.Password
	if u.token {
		name, presented = "", c.Token
	}
	err := u.passwords.verify(name, &u.single.user.Password, presented, c.isSuspect)
	switch {
	case err != nil:
		return nil, err
	case !u.token && !equal(u.single.user.Name, c.User):
		return nil, ErrDenied
	}
	return u.identity(u.single, connection, true), nil
}

// secretOf returns the password of a user, nil if there is no such user.
func secretOf(e *userEntry) *string {
	if e == nil {
		return nil
	}
	return &e.user.Password
}

// Cost returns the cost of checking the credentials; see [Attempt]. It is [CostFree] if the result is cached or
// the same check is running.
func (u *Users) Cost(c Credentials) Cost {
	c = u.relevant(c)
	switch {
	case u.single != nil && u.token:
		return u.passwords.cost("", &u.single.user.Password, c.Token)
	case u.single != nil:
		return u.passwords.cost(c.User, &u.single.user.Password, c.Password)
	case c.NKey != "":
		return CostFree
	case u.anonymous != nil && c.Empty():
		return CostFree
	case u.mapping && c.Certificate == nil:
		return CostFree
	case u.mapping:
		e := u.certificateUser(c.Certificate, connectionOf(c))
		if e == nil {
			return CostFree
		}
		if u.passwords.cost(e.user.Name, &e.user.Password, c.Password) == CostFree {
			return CostFree
		}
		return CostHash // a per-user limit would not work, because the client can send any user name
	}
	return u.passwords.cost(c.User, secretOf(u.names[c.User]), c.Password)
}

// allowsAnonymous reports whether a client without credentials may log in as the given user. With certificate
// mapping, a named user would be a way to bypass the certificates.
func (u *Users) allowsAnonymous(e *userEntry) bool { return !u.mapping || e.user.NKey != "" }

func (u *Users) identity(e *userEntry, connection string, proven bool) *Identity {
	return &Identity{
		User:       cmp.Or(e.user.NKey, e.user.Name),
		Account:    e.user.Account,
		Rules:      e.rules,
		configured: e.user,
		connection: connection,
		proven:     proven,
		mapped:     proven && u.mapping && e.user.NKey == "",
	}
}

// Anonymous returns the identity of a client without credentials on the given connection type, or nil if
// credentials are required.
func (u *Users) Anonymous(connection string) *Identity {
	if u.anonymous == nil || !u.allowsAnonymous(u.anonymous) || !u.anonymous.allowsConnection(connection) {
		return nil
	}
	return u.identity(u.anonymous, connection, false)
}

// Challenges reports whether any user authenticates by signing a nonce.
func (u *Users) Challenges() bool { return len(u.keys) > 0 }

// Renew updates an identity from an earlier configuration. It returns nil if the client must log in again,
// for example because its user, secret or account has changed.
func (u *Users) Renew(id *Identity) *Identity {
	if id == nil || id.configured == nil {
		return nil
	}
	old := id.configured
	e := u.single
	if e == nil {
		e = cmp.Or(u.keys[old.NKey], u.names[old.Name])
	}
	if e == nil || e.user.Name != old.Name || e.user.NKey != old.NKey || e.user.Account != old.Account {
		return nil
	}
	if !e.allowsConnection(id.connection) {
		return nil
	}
	if !id.proven {
		if e != u.anonymous || !u.allowsAnonymous(e) {
			return nil
		}
		return u.identity(e, id.connection, false)
	}
	if !id.hasSecret(e.user.Password) || id.mapped != (u.mapping && e.user.NKey == "") {
		return nil
	}
	return u.identity(e, id.connection, true)
}

// Inherit takes over the cached password checks of from, so that reconnecting clients need no hash.
func (u *Users) Inherit(from *Users) { u.passwords.hasher.Store(from.passwords.hasher.Load()) }

// hasValidSignature reports whether the nonce was signed with the key.
func hasValidSignature(c Credentials) bool {
	signature, err := base64.RawURLEncoding.DecodeString(c.Signature)
	if err != nil {
		signature, err = base64.StdEncoding.DecodeString(c.Signature)
	}
	if err != nil || c.Nonce == "" {
		return false
	}
	key, err := nkeys.FromPublicKey(c.NKey)
	return err == nil && key.Verify([]byte(c.Nonce), signature) == nil
}

// ErrDenied is returned for all wrong credentials. It does not say which part was wrong, so that clients
// cannot probe for user names.
var ErrDenied = errors.New("credentials were not accepted")

// ErrBusy is returned, wrapped with a reason, when credentials were not checked. They may be correct. The
// caller should close the connection silently, because a client that gets an authorization error may not
// retry.
var ErrBusy = errors.New("credentials were not checked")

var (
	errQueueFull   = fmt.Errorf("%w, because the queue for password hashing is full", ErrBusy)
	errRateLimited = fmt.Errorf("%w, because too many logins from that address have failed", ErrBusy)
)

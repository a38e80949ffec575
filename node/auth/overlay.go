package auth

// Overlay adds a few named users on top of a base configuration, without affecting other clients. It is safe
// for concurrent use.
type Overlay struct {
	extra, base *Users
	guest       *User // the user of all other clients if base is nil
}

// NewOverlay returns an authenticator that checks the users named in extra and passes all other clients to
// base. If base is nil, it admits the other clients to the global account with any credentials.
func NewOverlay(extra, base *Users) *Overlay {
	return &Overlay{extra: extra, base: base, guest: &User{}}
}

// Has reports whether a user with the given name is configured. It ignores nkey users.
func (u *Users) Has(name string) bool {
	return u.names[name] != nil || u.single != nil && u.single.user.Name == name
}

// Authenticate returns the identity for the credentials; see [Users.Authenticate].
func (b *Overlay) Authenticate(c Credentials) (*Identity, error) {
	switch {
	case c.User != "" && b.extra.Has(c.User):
		return b.extra.Authenticate(c)
	case b.base != nil:
		return b.base.Authenticate(c)
	}
	return b.guestIdentity(), nil
}

// guestIdentity returns the identity of other clients when base is nil.
func (b *Overlay) guestIdentity() *Identity { return &Identity{configured: b.guest} }

// Anonymous returns the identity of a client without credentials; see [Users.Anonymous].
func (b *Overlay) Anonymous(connection string) *Identity {
	if b.base != nil {
		return b.base.Anonymous(connection)
	}
	return b.guestIdentity()
}

// Challenges reports whether any user authenticates by signing a nonce.
func (b *Overlay) Challenges() bool { return b.base != nil && b.base.Challenges() }

// Cost returns the cost of checking the credentials; see [Users.Cost].
func (b *Overlay) Cost(c Credentials) Cost {
	switch {
	case c.User != "" && b.extra.Has(c.User):
		return b.extra.Cost(c)
	case b.base != nil:
		return b.base.Cost(c)
	}
	return CostFree
}

// Renew updates an identity from an earlier configuration; see [Users.Renew]. id is nil for a client that
// connected while authentication was disabled.
func (b *Overlay) Renew(id *Identity) *Identity {
	switch {
	case id != nil && id.configured != nil && id.configured.Name != "" && b.extra.Has(id.configured.Name):
		return b.extra.Renew(id)
	case b.base != nil:
		return b.base.Renew(id)
	case id == nil || id.Account == "":
		return b.guestIdentity()
	}
	return nil
}

// Inherit takes over the cached password checks of from; see [Users.Inherit].
func (b *Overlay) Inherit(from *Overlay) {
	b.extra.Inherit(from.extra)
	if b.base != nil && from.base != nil {
		b.base.Inherit(from.base)
	}
}

package auth

// Simple admits one user with a password, which may be a bcrypt hash.
type Simple struct {
	User     string
	Password string
}

// Authenticate returns nil for the credentials of the user, else [ErrDenied].
func (s Simple) Authenticate(c Credentials) error {
	// Both comparisons always run: a wrong user must take as long as a wrong password.
	userOK := equal(s.User, c.User)
	passwordOK := matches(s.Password, c.Password, c.isSuspect)
	if !userOK || !passwordOK {
		return ErrDenied
	}
	return nil
}

// matches compares a presented secret with a configured one, which may be a hash. It hashes more slowly if
// suspect reports true.
func matches(configured, presented string, suspect func() bool) bool {
	switch {
	case IsHash(configured) && suspect():
		return isHashOf(configured, presented, suspectBatch)
	case IsHash(configured):
		return isHashOf(configured, presented, hashBatch)
	}
	return equal(configured, presented)
}

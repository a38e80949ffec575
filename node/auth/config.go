package auth

import "time"

// Config describes the clients that may connect. It is plain data; [New] builds an authenticator from it.
type Config struct {
	// User and Password, or Token, are the only accepted credentials if set. Password and Token may be bcrypt
	// hashes.
	User, Password, Token string
	// Permissions apply to User or Token, and are the default for Users.
	Permissions *Permissions
	// Users lists users with individual credentials.
	Users []User
	// NoAuthUser names the user for clients without credentials.
	NoAuthUser string
	// MapCertificates admits a client as the user that its verified TLS certificate names.
	MapCertificates bool
}

// User describes one user.
type User struct {
	// Name and Password are the credentials, or Name alone if a certificate names the user.
	// Password may be a bcrypt hash.
	Name, Password string
	// NKey is the user's public key. It replaces Name and Password: the client proves that it has the private
	// key.
	NKey string
	// Account names the user's account. Empty means the global account.
	Account string
	// Permissions restrict the user. Nil means [Config.Permissions].
	Permissions *Permissions
	// ConnectionTypes lists the allowed connection types, such as STANDARD or WEBSOCKET. Empty allows all.
	ConnectionTypes []string
}

// Permissions restrict the subjects that a user may publish and subscribe to.
type Permissions struct {
	Publish, Subscribe SubjectRules
	// Responses, if not nil, allows the user to reply to received requests.
	Responses *ResponseRule
}

// SubjectRules lists allowed and denied subjects, which may have wildcards. Deny takes precedence. A nil
// Allow allows every subject that is not denied; an empty, non-nil Allow allows none. For subscriptions, a
// rule "subject queue" applies to a queue group, whose name may also have wildcards.
type SubjectRules struct {
	Allow, Deny []string
}

// ResponseRule limits the responses to a request.
type ResponseRule struct {
	// Max limits the messages per reply subject. 0 means 1, and -1 means no limit.
	Max int
	// Expires limits the time between request and response. 0 means two minutes, and a negative value means
	// no limit.
	Expires time.Duration
}

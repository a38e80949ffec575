package config

import (
	"slices"
	"time"

	"shoal/node/auth"
)

// secret stores a password or a token. Errors never contain its value.
func (b *block) secret(to *string, names ...string) { b.readSecret(to, false, names...) }

func (b *block) readSecret(to *string, mayBeEmpty bool, names ...string) {
	v := b.take(names...)
	if v == nil {
		return
	}
	text, ok := b.textOf(v, names[0])
	if !ok {
		return
	}
	if text == "" && !mayBeEmpty {
		b.fail(v.at, names[0], "is empty")
	}
	if err := auth.CheckSecret(text); err != nil {
		b.fail(v.at, names[0], "%v", err)
	}
	*to = text
}

// credentials reads the user, password or token that all clients share. If the block has a list of users or
// other credentials, a key that is used as a variable is not a credential, even if it is named PASS.
func (b *block) credentials(user, password, token *string) {
	b.text(user, "user", "username")
	b.secret(password, "password", "pass")
	b.secret(token, "token")
	isUser := *user != "" && !b.isVariable("user", "username")
	isPassword := *password != "" && !b.isVariable("password", "pass")
	isToken := *token != "" && !b.isVariable("token")
	if isPassword && !isUser && b.has("users") {
		at := b.settings.keys[b.path+"password"]
		b.warnf(at, "%s%s: has no effect with a list of users", b.prefix(), b.keyAt(at))
		isPassword = false
	}
	if !b.has("users") && !isToken && !(isUser && isPassword) {
		return
	}
	if !isUser {
		*user = ""
	}
	if !isPassword {
		*password = ""
	}
	if !isToken {
		*token = ""
	}
}

// isIncomplete reports whether only one of user and password is set.
func (b *block) isIncomplete(user, password string) bool {
	return (user == "") != (password == "") && !(user != "" && b.has("password", "pass")) // an empty password is already reported
}

// authorization reads the authorization block for clients.
func (b *block) authorization(s *Settings) {
	v := b.take("authorization")
	if v == nil {
		return
	}
	a := b.block(v, "authorization")
	c := &s.Auth
	a.credentials(&c.User, &c.Password, &c.Token)
	a.authTimeout(&s.Node.AuthTimeout)
	permissions := a.permissions("default_permissions", "default_permission", "permissions")
	if c.User != "" || c.Token != "" {
		c.Permissions = permissions
	}
	a.users(s, "", permissions)
	a.unsupported("callouts", "auth_callout", "auth_hook")
	a.unsupported("trusted proxies", "proxy_required")
	a.done()
	if a.isIncomplete(c.User, c.Password) {
		a.errorf(v.at, "authorization: needs both a user and a password, or neither")
	}
}

func (b *block) authTimeout(to *time.Duration) {
	b.duration(to, true, "timeout")
	if *to > longTimeout {
		b.warnf(b.settings.keys[b.path+"timeout"], "%stimeout: %v is long; note that 1m without quotes is a million seconds", b.path, *to)
	}
}

// users reads a list of users of an account.
func (b *block) users(s *Settings, account string, defaults *auth.Permissions) {
	v := b.take("users")
	if v == nil {
		return
	}
	users := b.blocks(v, "users")
	if list, ok := v.data.([]value); ok && len(list) == 0 && account == "" {
		b.fail(v.at, "users", "is an empty list, leave it out to admit all clients")
	}
	for _, u := range users {
		before := len(b.errors)
		user := u.user(account)
		if user.Permissions == nil {
			user.Permissions = defaults
		}
		name := user.Name
		if user.NKey != "" {
			name = user.NKey
		}
		if first, ok := b.loader.users[name]; ok && name != "" {
			b.errorf(u.at, "user %q is defined twice, first at %s", name, first)
			continue
		}
		b.loader.users[name] = u.at
		if len(b.errors) > before {
			continue // the error is already reported
		}
		if err := (auth.Config{Users: []auth.User{user}}).Validate(); err != nil && name != "" {
			b.errorf(u.at, "%v", err)
		} else if err != nil {
			b.errorf(u.at, "%susers: an entry has neither a user nor an nkey", b.prefix())
		}
		s.Auth.Users = append(s.Auth.Users, user)
	}
}

func (b *block) user(account string) auth.User {
	u := auth.User{Account: account}
	b.text(&u.Name, "user", "username")
	b.readSecret(&u.Password, true, "password", "pass") // checkPasswords decides which users need one
	b.text(&u.NKey, "nkey")
	b.unsupported("trusted proxies", "proxy_required")
	u.ConnectionTypes, _ = b.texts("allowed_connection_types", "connection_types", "clients")
	u.Permissions = b.permissions("permissions", "permission", "authorization")
	b.done()
	return u
}

// permissions reads a permissions block. It returns nil if the key is absent.
func (b *block) permissions(names ...string) *auth.Permissions {
	v := b.take(names...)
	if v == nil {
		return nil
	}
	p := &auth.Permissions{}
	c := b.block(v, b.prefix()+names[0])
	p.Publish = c.rules("publish", "pub", "import")
	p.Subscribe = c.rules("subscribe", "sub", "export")
	p.Responses = c.responses()
	c.done()
	if p.Responses != nil && p.Publish.Allow == nil {
		p.Publish.Allow = []string{} // allow_responses denies all other subjects by default
	}
	return p
}

// rules reads either a list of allowed subjects or a block with allow and deny lists.
func (b *block) rules(names ...string) (r auth.SubjectRules) {
	at := slices.IndexFunc(names, func(name string) bool { return b.has(name) })
	v := b.take(names...)
	if v == nil {
		return r
	}
	name := names[at] // use the alias from the file; users and clusters use different ones
	if _, ok := v.data.([]entry); !ok {
		r.Allow = b.subjects(v, name)
		return r
	}
	c := b.block(v, b.prefix()+name)
	if allow := c.take("allow"); allow != nil {
		r.Allow = c.subjects(allow, "allow")
	}
	if deny := c.take("deny"); deny != nil {
		r.Deny = c.textsOf(deny, "deny")
	}
	c.done()
	return r
}

func (b *block) subjects(v *value, name string) []string {
	list := b.textsOf(v, name)
	if all, ok := v.data.([]value); ok && len(all) == 0 {
		b.fail(v.at, name, "is an empty list; leave it out to allow everything, or deny %q to allow nothing", ">")
	}
	return list
}

// responses reads allow_responses.
func (b *block) responses() *auth.ResponseRule {
	v := b.take("allow_responses", "publish_allow_responses")
	if v == nil {
		return nil
	}
	if on, ok := v.data.(bool); ok {
		if on {
			return &auth.ResponseRule{}
		}
		return nil
	}
	r := &auth.ResponseRule{}
	c := b.block(v, b.prefix()+"allow_responses")
	c.number(&r.Max, -maxNumber, maxNumber, "max", "max_msgs", "max_messages", "max_responses")
	if r.Max < 0 {
		r.Max = -1
	}
	if e := c.take("expires", "expiration", "ttl"); e != nil {
		r.Expires, _ = c.durationOf(e, false, "expires")
	}
	c.done()
	return r
}

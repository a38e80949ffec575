package clients

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// nonceBytes is the size of what clients sign, before it is made text.
const nonceBytes = 11

// begins has a new client be counted, and be asked to sign something if it may have to.
func (c *client) begins() {
	if a := c.authenticator(c.server.options()); a != nil && a.Challenges() {
		var b [nonceBytes]byte
		rand.Read(b[:])
		c.nonce = base64.RawURLEncoding.EncodeToString(b[:])
	}
}

// presume has a client that has done nothing be who it is without credentials. The caller holds changing of
// the accounts.
func (c *client) presume(opts *Options) {
	authenticator := c.authenticator(opts)
	c.admitted = authenticator == nil
	if !c.admitted {
		if id := authenticator.Anonymous(c.connectionType()); id != nil {
			c.admitted = c.Login(id) == nil
			return
		}
	}
	_ = c.Login(nil) // cannot fail
}

// presumeAgain is presume for options that have changed since. The caller holds changing of the accounts.
func (c *client) presumeAgain(opts *Options) {
	was := c.admitted
	c.presume(opts)
	if c.begun.Load() && c.admitted != was {
		c.limitLogin(opts)
	}
}

// limitLogin has the client end unless it logs in in time, if it has to. The caller holds changing of the
// accounts.
func (c *client) limitLogin(opts *Options) {
	timeout := opts.AuthTimeout
	if c.web != nil {
		timeout = opts.WebSocket.AuthTimeout
	}
	var end time.Time
	if !c.admitted {
		end = time.Now().Add(timeout)
	}
	c.server.engine.Alarms.Set(&c.login, end)
}

// authenticator returns who decides about the client by those options, nil if it is let in.
func (c *client) authenticator(o *Options) Authenticator {
	if c.web != nil && o.WebSocket.Authenticator != nil {
		return o.WebSocket.Authenticator
	}
	return o.Authenticator
}

// tlsOptions returns how the client is encrypted by those options, nil if it is not.
func (c *client) tlsOptions(o *Options) *transport.TLSOptions {
	if c.web != nil {
		return o.WebSocket.TLS
	}
	return o.TLS
}

// connectionType returns what [auth.User] calls the way by which the client has come.
func (c *client) connectionType() string {
	if c.web != nil {
		return tokenWebSocket
	}
	return auth.StandardConnection
}

// logIn has the client become who its credentials say it is.
func (c *client) logIn() error {
	for done := false; !done; {
		opts := c.server.options()
		id, err := c.identify(opts)
		if err != nil {
			return err
		}
		if done, err = c.becomeBy(opts, id); err != nil {
			return err
		}
	}
	if !c.server.clients.confirm(c) {
		return tooManyClients
	}
	c.server.engine.Alarms.Cancel(&c.login)
	return nil
}

// becomeBy has the client be who it is by those options, nil if it is nobody. It reports whether they still
// hold, or it has to log in again.
func (c *client) becomeBy(opts *Options, id *auth.Identity) (done bool, err error) {
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	switch {
	case c.server.options() != opts:
		return false, nil
	case id != nil:
		err = c.Login(id)
	case c.presumed:
		c.presume(opts)
	}
	if err == nil {
		c.admitted, c.presumed = true, false
	}
	return true, err
}

// identify returns who the client is by its credentials, nil if everybody is let in, or how it ends.
func (c *client) identify(opts *Options) (id *auth.Identity, err error) {
	credentials := c.credentials()
	if a := c.authenticator(opts); a != nil {
		if id, err = c.authenticate(a, credentials); err != nil {
			return nil, err
		}
	}
	c.unproven.Store(nil)
	if !id.Proven() && !credentials.Empty() {
		c.unproven.Store(&credentials)
	}
	return id, nil
}

// credentials returns what the client has presented.
func (c *client) credentials() auth.Credentials {
	o := &c.options
	credentials := auth.Credentials{
		User:      o.User,
		Password:  o.Pass,
		Token:     o.Token,
		NKey:      o.NKey,
		Signature: o.Sig,
		Nonce:     c.nonce,

		Certificate:    c.Certificate(),
		ConnectionType: c.connectionType(),
	}
	if c.web != nil {
		c.web.complete(&credentials)
	}
	return credentials
}

// authenticate returns who the credentials belong to, or how the connection ends. Its address pays for
// what is refused.
func (c *client) authenticate(a Authenticator, credentials auth.Credentials) (*auth.Identity, error) {
	attempt := c.server.options().LoginLimiter.Attempt(c.IP(), credentials)
	credentials.Suspect = attempt.IsSuspect
	var id *auth.Identity
	hold, err := attempt.Try(a.Cost(credentials), func() (err error) {
		id, err = a.Authenticate(credentials)
		return err
	})
	if err != nil {
		refused := &transport.Ending{Reason: transport.ReasonAuthFailure, Err: err, Delay: hold}
		if !errors.Is(err, auth.ErrBusy) { // a client that gets the error may not retry
			refused.Text = wire.TextAuthorization
		}
		return nil, refused
	}
	return id, nil
}

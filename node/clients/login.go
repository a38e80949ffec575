package clients

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// nonceBytes is the size of a nonce before encoding.
const nonceBytes = 11

// createNonce gives a new client a nonce if any user logs in with a signature.
func (c *client) createNonce() {
	if a := c.authenticator(c.server.options()); a != nil && a.Challenges() {
		var b [nonceBytes]byte
		rand.Read(b[:])
		c.nonce = base64.RawURLEncoding.EncodeToString(b[:])
	}
}

// logInAnonymously gives a provisional client the identity for clients without credentials. If there is none,
// the client is not admitted. The caller blocks reloads, or runs within one.
func (c *client) logInAnonymously(opts *Options) {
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

// setLoginAlarm starts the login timeout, or stops it if the client is admitted. The caller blocks reloads,
// or runs within one.
func (c *client) setLoginAlarm(opts *Options) {
	timeout := opts.AuthTimeout
	if c.web != nil {
		timeout = opts.WebSocket.AuthTimeout
	}
	var end time.Time
	if !c.admitted {
		end = time.Now().Add(timeout)
	}
	c.server.engine.Alarms.Set(&c.loginAlarm, end)
}

// authenticator returns the authenticator of the client's port, or nil if the port admits all clients.
func (c *client) authenticator(o *Options) Authenticator {
	if c.web != nil && o.WebSocket.Authenticator != nil {
		return o.WebSocket.Authenticator
	}
	return o.Authenticator
}

// tlsOptions returns the TLS options of the client's port, or nil.
func (c *client) tlsOptions(o *Options) *transport.TLSOptions {
	if c.web != nil {
		return o.WebSocket.TLS
	}
	return o.TLS
}

// connectionType returns the client's connection type as [auth.User] names it.
func (c *client) connectionType() string {
	if c.web != nil {
		return webSocketConnection
	}
	return auth.StandardConnection
}

// logIn checks the client's credentials and applies its identity. It starts over if a reload comes in
// between.
func (c *client) logIn() error {
	for done := false; !done; {
		opts := c.server.options()
		id, err := c.identify(opts)
		if err != nil {
			return err
		}
		if done, err = c.applyIdentity(opts, id); err != nil {
			return err
		}
	}
	if !c.server.clients.confirm(c) {
		return tooManyClients
	}
	c.server.engine.Alarms.Cancel(&c.loginAlarm)
	return nil
}

// applyIdentity gives the client the identity that opts produced, which is nil without authentication. If a
// reload has replaced opts, it does nothing and reports false.
func (c *client) applyIdentity(opts *Options, id *auth.Identity) (done bool, err error) {
	c.server.broker.BlockReload()
	defer c.server.broker.UnblockReload()
	switch {
	case c.server.options() != opts:
		return false, nil
	case id != nil:
		err = c.Login(id)
	case c.provisional:
		c.logInAnonymously(opts)
	}
	if err == nil {
		c.admitted, c.provisional = true, false
		c.lostUnchecked.Store(false)
	}
	return true, err
}

// identify returns the identity for the client's credentials, or nil without authentication. An error ends
// the client.
func (c *client) identify(opts *Options) (id *auth.Identity, err error) {
	credentials := c.credentials()
	if a := c.authenticator(opts); a != nil {
		stop := c.Rest(func() { id, err = c.authenticate(a, credentials) })
		if err := cmp.Or(stop, err); err != nil {
			return nil, err
		}
	}
	c.unchecked.Store(nil)
	if !id.Proven() && !credentials.Empty() {
		c.unchecked.Store(&credentials)
	}
	return id, nil
}

// credentials collects the client's credentials from CONNECT, TLS and cookies.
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
		c.web.addCookies(&credentials)
	}
	return credentials
}

// authenticate checks the credentials within the limits of the client's address. A failure counts against
// that address.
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

// LoginLimiter returns the limiter of failed logins.
func (s *Server) LoginLimiter() *auth.Limiter { return s.options().LoginLimiter }

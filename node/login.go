package node

import (
	"crypto/rand"
	"encoding/base64"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
)

// nonceBytes is the size of what clients sign, before it is made text.
const nonceBytes = 11

// begins has a new client be counted, and be asked to sign something if it may have to.
func (c *client) begins() {
	if a := c.authenticator(c.node.options()); a != nil && a.Challenges() {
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
	c.node.engine.Alarms.Set(&c.login, end)
}

// authenticator returns who decides about the client by those options, nil if it is let in.
func (c *client) authenticator(o *Options) Authenticator {
	if c.web != nil && o.WebSocket.Authenticator != nil {
		return o.WebSocket.Authenticator
	}
	return o.Authenticator
}

// tlsOptions returns how the client is encrypted by those options, nil if it is not.
func (c *client) tlsOptions(o *Options) *TLSOptions {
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
	return standardConnection
}

// logIn has the client become who its credentials say it is.
func (c *client) logIn() error {
	for done := false; !done; {
		opts := c.node.options()
		id, err := c.identify(opts)
		if err != nil {
			return err
		}
		if done, err = c.becomeBy(opts, id); err != nil {
			return err
		}
	}
	if !c.node.clients.confirm(c) {
		return tooManyClients
	}
	c.node.engine.Alarms.Cancel(&c.login)
	return nil
}

// becomeBy has the client be who it is by those options, nil if it is nobody. It reports whether they still
// hold, or it has to log in again.
func (c *client) becomeBy(opts *Options, id *auth.Identity) (done bool, err error) {
	c.node.broker.BlockReload()
	defer c.node.broker.UnblockReload()
	switch {
	case c.node.options() != opts:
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
	attempt := c.node.failures.Attempt(c.IP(), credentials)
	credentials.Suspect = attempt.IsSuspect
	var id *auth.Identity
	hold, err := attempt.Try(a.Cost(credentials), func() (err error) {
		id, err = a.Authenticate(credentials)
		return err
	})
	if err != nil {
		return nil, refusedLogin(err, hold)
	}
	return id, nil
}

// reauthorize applies new options to a connected client, and reports false if it has ended the client.
func (c *client) reauthorize(r *pubsub.Review, opts *Options) bool {
	switch a := c.authenticator(opts); {
	case c.EndUnpinned(c.tlsOptions(opts)):
		return false
	case c.presumed:
		c.presumeAgain(opts)
		return r.Keep(&c.Client)
	case a != nil:
		if id := c.renew(a); id != nil {
			return r.Renew(&c.Client, id)
		}
	case c.Account() == GlobalAccount || !c.Identity().Proven():
		return r.Renew(&c.Client, nil)
	}
	c.End(&transport.Ending{Reason: transport.ReasonCredentialsRevoked})
	return false
}

// renew returns who the client is by another authenticator, nil if it has to go. Nobody has looked at what a client
// presented that has proved nothing, so that is looked at now, unless a hash would hold everybody up.
func (c *client) renew(now Authenticator) *auth.Identity {
	id, credentials := c.Identity(), c.unproven.Load()
	if credentials == nil {
		if renewed := now.Renew(id); renewed != nil || id.Proven() {
			return renewed
		}
		credentials = &auth.Credentials{Certificate: c.Certificate(), ConnectionType: c.connectionType()}
	}
	if now.Cost(*credentials) == auth.CostHash {
		return now.Renew(id)
	}
	renewed, err := now.Authenticate(*credentials)
	if err != nil {
		return nil
	}
	return renewed
}

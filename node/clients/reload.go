package clients

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
)

// Reload applies new options to the server and its broker in one step, and disconnects the clients that they no
// longer admit. Host, Port, FirstPing, LoginLimiter and Logger keep their values. On an error nothing changes.
// Reload must follow [Server.Listen], and reloads must not overlap.
func (s *Server) Reload(o Options, broker pubsub.Options) error {
	old := s.options()
	o.Host, o.Port, o.FirstPing, o.LoginLimiter, o.Logger = old.Host, old.Port, old.FirstPing, old.LoginLimiter, old.Logger
	if err := cmp.Or(o.Validate(), old.WebSocket.checkReload(o.WebSocket)); err != nil {
		return err
	}
	inheritPasswordCache(o.Authenticator, old.Authenticator)
	if o.WebSocket != nil {
		inheritPasswordCache(o.WebSocket.Authenticator, old.WebSocket.Authenticator)
	}
	ended := 0
	err := s.broker.Reload(broker, func(r *pubsub.Review) {
		s.opts.Store(&o) // under the broker's lock, because a login compares this pointer to detect a reload
		for _, c := range s.clients.all() {
			if !c.reauthorize(r, &o) {
				ended++
			}
		}
	})
	if err != nil {
		return err
	}
	if ended > 0 {
		s.log.Warn("Disconnected clients that the new configuration does not admit", "number", ended)
	}
	s.clients.setLimit(o.MaxConnections)
	for _, c := range s.clients.all() {
		if interval := c.pingInterval(&o); interval < c.pingInterval(old) && c.handshakeDone.Load() {
			s.engine.Alarms.Set(&c.pingAlarm, time.Now().Add(interval))
		}
	}
	if o.Advertise != old.Advertise {
		s.setAdvertised(o.Advertise)
	}
	// Clients learn these options from INFO.
	if o.Advertise != old.Advertise || o.WebSocket != nil && o.WebSocket.Advertise != old.WebSocket.Advertise ||
		o.MaxPayload != old.MaxPayload || o.NoAdvertise != old.NoAdvertise {
		s.advertiser.publish()
	}
	return nil
}

// checkReload returns an error if a change from o to next needs a restart.
func (o *WebSocketOptions) checkReload(next *WebSocketOptions) error {
	if (o == nil) != (next == nil) {
		return errors.New("websocket port: it cannot be opened or closed while the server runs, restart it")
	}
	if o == nil {
		return nil
	}
	for _, option := range []struct {
		name      string
		old, next any
	}{
		{"host", o.Host, next.Host},
		{"port", o.Port, next.Port},
		{"handshake_timeout", o.HandshakeTimeout, next.HandshakeTimeout},
		{"tls", o.TLS != nil, next.TLS != nil},
	} {
		if option.old != option.next {
			return fmt.Errorf("websocket %s: it cannot change from %q to %q while the server runs, restart it",
				option.name, fmt.Sprint(option.old), fmt.Sprint(option.next))
		}
	}
	return nil
}

// inheritPasswordCache passes the cached password checks of old on to now.
func inheritPasswordCache(now, old Authenticator) {
	switch now := now.(type) {
	case *auth.Users:
		if old, ok := old.(*auth.Users); ok {
			now.Inherit(old)
		}
	case *auth.Overlay:
		if old, ok := old.(*auth.Overlay); ok {
			now.Inherit(old)
		}
	}
}

// reauthorize applies new options to a connected client, and reports false if it has ended the client.
func (c *client) reauthorize(r *pubsub.Review, opts *Options) bool {
	if c.EndUnpinned(c.tlsOptions(opts)) {
		return false
	}
	if c.provisional {
		c.renewProvisional(opts)
		return r.Keep(&c.Client)
	}
	if id, ok := c.renew(opts, c.Identity(), c.Account()); ok {
		return r.Renew(&c.Client, id)
	}
	c.End(revoked)
	return false
}

// renew returns the identity under opts of a client that had id and account, or false if the client is refused.
// Unchecked credentials are checked now, unless that needs a password hash, which would block all clients.
func (c *client) renew(opts *Options, id *auth.Identity, account string) (*auth.Identity, bool) {
	a := c.authenticator(opts)
	if a == nil {
		return nil, account == pubsub.GlobalAccount || !id.Proven()
	}
	credentials := c.unchecked.Load()
	if credentials == nil {
		if renewed := a.Renew(id); renewed != nil || id.Proven() || c.lostUnchecked.Load() {
			return renewed, renewed != nil
		}
		credentials = &auth.Credentials{Certificate: c.Certificate(), ConnectionType: c.connectionType()}
	}
	if a.Cost(*credentials) == auth.CostHash {
		renewed := a.Renew(id)
		return renewed, renewed != nil
	}
	renewed, err := a.Authenticate(*credentials)
	return renewed, err == nil && renewed != nil
}

// renewProvisional repeats logInAnonymously within a reload, and updates the login alarm.
func (c *client) renewProvisional(opts *Options) {
	was := c.admitted
	c.logInAnonymously(opts)
	if c.handshakeDone.Load() && c.admitted != was {
		c.setLoginAlarm(opts)
	}
}

// revoked ends clients that new options do not admit.
var revoked = &transport.Ending{Reason: transport.ReasonCredentialsRevoked}

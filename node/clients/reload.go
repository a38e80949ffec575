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
	inherit(o.Authenticator, old.Authenticator)
	if o.WebSocket != nil {
		inherit(o.WebSocket.Authenticator, old.WebSocket.Authenticator)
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
		s.log.Warn("Clients were disconnected, as they would not be let in any more", "number", ended)
	}
	s.clients.limit(o.MaxConnections)
	for _, c := range s.clients.all() {
		if interval := c.pingInterval(&o); interval < c.pingInterval(old) && c.begun.Load() {
			s.engine.Alarms.Set(&c.ping, time.Now().Add(interval))
		}
	}
	if o.Advertise != old.Advertise {
		s.setAdvertised(o.Advertise)
	}
	// Clients learn these options from INFO.
	if o.Advertise != old.Advertise || o.WebSocket != nil && o.WebSocket.Advertise != old.WebSocket.Advertise ||
		o.MaxPayload != old.MaxPayload || o.NoAdvertise != old.NoAdvertise {
		s.urls.publish()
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

// inherit has now know what old has found out of passwords.
func inherit(now, old Authenticator) {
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
	case c.Account() == pubsub.GlobalAccount || !c.Identity().Proven():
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

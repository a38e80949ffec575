package config

import (
	"strings"

	"shoal/node"
	"shoal/node/auth"
)

// WebSocketAuth overrides the authentication settings for WebSocket clients.
type WebSocketAuth struct {
	User, Password, Token string // if set, the only accepted credentials
	NoAuthUser            string // the user for clients without credentials
}

// For returns the WebSocket configuration for the general configuration base. mapped says whether
// certificates identify the users.
func (a WebSocketAuth) For(base auth.Config, mapped bool) auth.Config {
	if a.User != "" || a.Token != "" {
		return auth.Config{User: a.User, Password: a.Password, Token: a.Token}
	}
	base.MapCertificates = mapped && len(base.Users) > 0
	if a.NoAuthUser != "" {
		base.NoAuthUser = a.NoAuthUser
	}
	return base
}

// webSocket reads the websocket block.
func (b *block) webSocket(s *Settings) {
	v := b.take("websocket", "ws")
	if v == nil {
		return
	}
	w := b.block(v, "websocket")
	o := &node.WebSocketOptions{}
	w.address(&o.Host, &o.Port, 0)
	w.text(&o.Advertise, "advertise")
	w.flag(&o.NoTLS, "no_tls")
	s.WebSocketTLS = w.tlsFiles("tls")
	w.flag(&o.SameOrigin, "same_origin")
	o.AllowedOrigins, _ = w.texts("allowed_origins", "allowed_origin", "allow_origins", "allow_origin", "origins", "origin")
	w.flag(&o.Compression, "compression", "compress")
	w.duration(&o.HandshakeTimeout, true, "handshake_timeout")
	w.duration(&o.PingInterval, false, "ping_interval")
	w.headers(o)
	w.text(&o.UserCookie, "user_cookie")
	w.text(&o.PassCookie, "pass_cookie")
	w.text(&o.TokenCookie, "token_cookie")
	w.unsupported("JWTs", "jwt_cookie")
	w.text(&s.WebSocketAuth.NoAuthUser, "no_auth_user")
	w.webSocketAuthorization(s, o)
	w.done()
	switch {
	case o.Port != 0:
		s.Node.WebSocket = o
	case w.has("port", "listen"):
		w.warnf(v.at, "websocket: port 0 disables WebSocket")
		s.WebSocketTLS, s.WebSocketAuth = nil, WebSocketAuth{}
	default:
		w.errorf(v.at, "websocket: needs a port, such as 8080")
	}
}

// headers reads the extra headers of the upgrade response.
func (b *block) headers(o *node.WebSocketOptions) {
	v := b.take("headers")
	if v == nil {
		return
	}
	h := b.block(v, "websocket.headers")
	o.Headers = make(map[string]string)
	for _, e := range h.entries {
		var text string
		h.text(&text, strings.ToLower(e.key))
		o.Headers[e.key] = text
	}
	h.done()
}

// webSocketAuthorization reads the separate credentials of WebSocket clients.
func (b *block) webSocketAuthorization(s *Settings, o *node.WebSocketOptions) {
	v := b.take("authorization", "authentication")
	if v == nil {
		return
	}
	a := b.block(v, "websocket.authorization")
	c := &s.WebSocketAuth
	a.credentials(&c.User, &c.Password, &c.Token)
	a.authTimeout(&o.AuthTimeout)
	a.done()
	switch {
	case a.isIncomplete(c.User, c.Password):
		a.errorf(v.at, "websocket.authorization: needs both a user and a password, or neither")
	case c.User != "" && c.Token != "":
		a.errorf(v.at, "websocket.authorization: a token replaces user and password, use only one of them")
	case (c.User != "" || c.Token != "") && c.NoAuthUser != "":
		a.errorf(v.at, "websocket.authorization: cannot be combined with no_auth_user, which needs a list of users")
	}
}

// checkWebSocketAuth checks that the WebSocket authentication is consistent with the general settings.
func (l *loader) checkWebSocketAuth() {
	s := l.settings
	a := s.WebSocketAuth
	if a == (WebSocketAuth{}) || len(l.errors) > 0 {
		return
	}
	at := s.keys["websocket.authorization"]
	switch {
	case a.NoAuthUser != "":
		at = s.keys["websocket.no_auth_user"]
	case len(s.Auth.Users) > 0:
		l.errorf(at, "websocket.authorization: cannot be combined with a list of users, which also applies to WebSocket")
		return
	}
	if err := a.For(s.Auth, false).Validate(); err != nil {
		l.errorf(at, "websocket: %v%s", err, l.nearestUser(err, a.NoAuthUser))
	}
}

package clients

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/throttle"
)

const (
	// maxWebHeader is the size of the HTTP request by which a connection begins. Cookies take most of it.
	maxWebHeader = 32 << 10
	// maxWarnings is the number of refused requests that are logged in a second.
	maxWarnings = 50
	// tokenWebSocket is what [auth.User] calls a WebSocket connection.
	tokenWebSocket = "WEBSOCKET"
)

// webPort is the port for WebSocket clients.
type webPort struct {
	server *Server
	port   *transport.Port
	http   *http.Server
	// requests has the [*newcomer] of each [net.Conn] that is not that of a client yet.
	requests sync.Map
}

// webRequest is what a WebSocket client has said in the request by which it has come.
type webRequest struct {
	user, password, token string // from cookies
	// forwarded is the address that a proxy says it has the request from, with a slash. Anybody can say
	// that, so the log shows it beside the address of the connection, and nothing is decided by it.
	forwarded string
}

// WebSocketListenError says that the port for WebSocket clients could not be opened.
type WebSocketListenError struct{ Err error }

// Error implements error.
func (e *WebSocketListenError) Error() string { return "websocket: " + e.Err.Error() }

// Unwrap returns the reason.
func (e *WebSocketListenError) Unwrap() error { return e.Err }

// reserveWebPort takes the port for WebSocket clients, if there is to be one.
func (s *Server) reserveWebPort(ctx context.Context) (*webPort, error) {
	o := s.options().WebSocket
	if o == nil {
		return nil, nil
	}
	port, err := reserve(ctx, o.Host, o.Port)
	if err != nil {
		return nil, err
	}
	p := &webPort{server: s, port: port}
	p.http = &http.Server{
		Handler:        http.HandlerFunc(p.upgrade),
		ReadTimeout:    o.HandshakeTimeout, // for the handshake of TLS as well
		WriteTimeout:   o.HandshakeTimeout,
		MaxHeaderBytes: maxWebHeader,
		ConnState:      p.count,
		ErrorLog:       slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	p.http.SetKeepAlivesEnabled(false)
	return p, nil
}

// advertised returns where clients are told that the port is.
func (p *webPort) advertised() address {
	o := p.server.options().WebSocket
	return address{o.Host, p.port.Addr.Port}.advertisedAs(o.Advertise)
}

// listen lets clients connect, and serves them until the port is closed.
func (p *webPort) listen(running context.Context) error {
	s := p.server
	listener, err := p.port.Listen()
	if err != nil {
		if running.Err() != nil {
			return nil
		}
		return fmt.Errorf("listen on %s: %w", p.port.Addr, err)
	}
	listener = s.engine.WithSpareFile(listener)
	if s.options().WebSocket.TLS != nil {
		listener = tls.NewListener(listener, &tls.Config{GetConfigForClient: p.config})
	}
	s.engine.Goroutines.Go(func() {
		if err := p.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) && running.Err() == nil {
			s.log.Error("Cannot accept WebSocket clients any more", "error", err)
		}
	})
	return nil
}

// config returns the TLS settings for a new connection.
func (p *webPort) config(*tls.ClientHelloInfo) (*tls.Config, error) {
	t := p.server.options().WebSocket.TLS
	config := t.Config()
	if len(t.PinnedCerts) > 0 {
		config = config.Clone()
		config.VerifyConnection = func(state tls.ConnectionState) error { return t.CheckPin(state.PeerCertificates) }
	}
	return config, nil
}

// count has the node wait for the goroutines of HTTP connections. Of those that become WebSocket
// connections upgrade says when they end.
func (p *webPort) count(nc net.Conn, s http.ConnState) {
	switch s {
	case http.StateNew:
		p.server.engine.Goroutines.Add(1)
		p.expect(nc)
	case http.StateHijacked:
		p.leave(nc)
	case http.StateClosed:
		p.leave(nc)
		p.server.engine.Goroutines.Done()
	}
}

// expect gives a place to a connection that may become that of a client. If there are more than there can be clients, one
// gives way. A few are let in even if there can be none, so that they learn why.
func (p *webPort) expect(nc net.Conn) {
	s := p.server
	addr, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
	p.requests.Store(nc, s.webRequests.Add(addr.Addr(), func() { nc.Close() }))
	room := max(s.options().MaxConnections-s.clients.count(), s.options().MinWebRequests)
	if s.engine.OutOfFiles() {
		room = 1
	}
	if surplus := s.webRequests.Shed(room); surplus != nil {
		surplus.Evict()
	}
}

// leave is called when a connection has become that of a client, or has ended.
func (p *webPort) leave(nc net.Conn) {
	if c, ok := p.requests.LoadAndDelete(nc); ok {
		c.(*throttle.Ticket).Leave()
	}
}

// close closes the port, and connections that have not become those of clients yet. It may be called more
// than once, and for a port that there is not.
func (p *webPort) close() {
	if p != nil {
		p.http.Close()
		p.port.Close()
	}
}

// upgrade makes an HTTP request the connection of a client.
func (p *webPort) upgrade(w http.ResponseWriter, r *http.Request) {
	o := p.server.options().WebSocket
	if path := r.URL.Path; strings.HasSuffix(path, "/leafnode") || strings.HasSuffix(path, "/mqtt") {
		p.refuse(w, r, http.StatusNotFound, errors.New("only clients are served"))
		return
	}
	if err := o.checkOrigin(r); err != nil {
		p.refuse(w, r, http.StatusForbidden, fmt.Errorf("origin %.100q: %w", r.Header.Get("Origin"), err))
		return
	}
	for name, value := range o.Headers {
		w.Header().Set(name, value)
	}
	nc, hijacked, err := transport.AcceptWebSocket(w, r, o.Compression)
	if hijacked {
		defer p.server.engine.Goroutines.Done() // see count
	}
	if err != nil {
		p.log(r, slog.LevelDebug, err)
		return
	}
	p.serve(nc, r, o)
}

// refuse answers a request that does not become a connection.
func (p *webPort) refuse(w http.ResponseWriter, r *http.Request, status int, why error) {
	p.log(r, slog.LevelWarn, why)
	http.Error(w, http.StatusText(status), status)
}

// log logs why a request does not become a connection. Anybody can cause that as often as he likes.
func (p *webPort) log(r *http.Request, level slog.Level, why error) {
	s := p.server
	if level >= slog.LevelWarn {
		if ok, _ := s.warnings.Allow(time.Now(), maxWarnings); !ok {
			return
		}
	}
	s.log.Log(r.Context(), level, "WebSocket request refused", "addr", r.RemoteAddr, "error", why)
}

// serve begins to serve a client, which has come by r.
func (p *webPort) serve(nc net.Conn, r *http.Request, o *WebSocketOptions) {
	cookie := func(name string) string {
		if name == "" {
			return ""
		}
		c, err := r.Cookie(name)
		if err != nil {
			return ""
		}
		return c.Value
	}
	web := &webRequest{user: cookie(o.UserCookie), password: cookie(o.PassCookie), token: cookie(o.TokenCookie)}
	if ip, err := netip.ParseAddr(r.Header.Get("X-Forwarded-For")); err == nil && ip.Zone() == "" {
		web.forwarded = ip.String() + "/"
		if ip.Is6() {
			web.forwarded = "[" + ip.String() + "]/"
		}
	}
	c := p.server.newClient(nc, web)
	p.server.greet(c, nil)
}

// complete adds to credentials what CONNECT has left out.
func (w *webRequest) complete(c *auth.Credentials) {
	c.User = cmp.Or(c.User, w.user)
	c.Password = cmp.Or(c.Password, w.password)
	c.Token = cmp.Or(c.Token, w.token)
}

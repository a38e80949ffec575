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
	"os"
	"strings"
	"sync"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/throttle"
)

const (
	// maxWebHeader limits the size of the upgrade request. Cookies take most of it.
	maxWebHeader = 32 << 10
	// maxWarnings is the number of refused requests that are logged in a second.
	maxWarnings = 50
	// webSocketConnection is the connection type of WebSocket clients in [auth.User].
	webSocketConnection = "WEBSOCKET"
)

// webPort is the port for WebSocket clients.
type webPort struct {
	server *Server
	port   *transport.Port
	http   *http.Server
	// requests maps each [net.Conn] that is not upgraded yet to its [*throttle.Ticket].
	requests sync.Map
}

// webRequest holds the data from a client's upgrade request.
type webRequest struct {
	user, password, token string // from cookies
	// forwarded is the address in X-Forwarded-For, followed by a slash. Any client can forge it, so it only
	// appears in the log, beside the real address.
	forwarded string
}

// WebSocketListenError reports that the WebSocket port could not be opened.
type WebSocketListenError struct{ Err error }

// Error implements error.
func (e *WebSocketListenError) Error() string { return "websocket: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *WebSocketListenError) Unwrap() error { return e.Err }

// reserveWebPort binds the WebSocket port. It returns nil if none is configured.
func (s *Server) reserveWebPort(ctx context.Context, inherited *os.File) (*webPort, error) {
	o := s.options().WebSocket
	if o == nil {
		return nil, nil
	}
	port, err := reserve(ctx, o.Host, o.Port, inherited)
	if err != nil {
		return nil, err
	}
	p := &webPort{server: s, port: port}
	p.http = &http.Server{
		Handler:        http.HandlerFunc(p.upgrade),
		ReadTimeout:    o.HandshakeTimeout, // also limits the TLS handshake
		WriteTimeout:   o.HandshakeTimeout,
		MaxHeaderBytes: maxWebHeader,
		ConnState:      p.trackConn,
		ErrorLog:       slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	p.http.SetKeepAlivesEnabled(false)
	return p, nil
}

// advertised returns the port's address as INFO shows it.
func (p *webPort) advertised() address {
	o := p.server.options().WebSocket
	return address{o.Host, p.port.Addr.Port}.advertisedAs(o.Advertise)
}

// listen starts the HTTP server, which runs until the port is closed.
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
	s.beginAccepting()
	go func() {
		defer s.endAccepting()
		if err := p.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) && running.Err() == nil {
			s.log.Error("Cannot accept WebSocket clients any more", "error", err)
		}
	}()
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

// trackConn counts the goroutine of each HTTP connection in the engine. For a hijacked connection, upgrade
// ends the count.
func (p *webPort) trackConn(nc net.Conn, s http.ConnState) {
	switch s {
	case http.StateNew:
		p.server.beginAccepting()
		p.addRequest(nc)
	case http.StateHijacked:
		p.removeRequest(nc)
	case http.StateClosed:
		p.removeRequest(nc)
		p.server.endAccepting()
	}
}

// addRequest registers a new connection. It evicts one if there are more requests than free client slots.
// Even a full server allows a few, so that the clients learn why they are refused.
func (p *webPort) addRequest(nc net.Conn) {
	s := p.server
	addr, _ := netip.ParseAddrPort(nc.RemoteAddr().String())
	p.requests.Store(nc, s.webRequests.Add(addr.Addr(), func() { nc.Close() }))
	free := max(s.options().MaxConnections-s.clients.count(), s.options().MinWebRequests)
	if s.engine.OutOfFiles() {
		free = 1
	}
	if surplus := s.webRequests.Shed(free); surplus != nil {
		surplus.Evict()
	}
}

// removeRequest unregisters a connection that was upgraded or closed.
func (p *webPort) removeRequest(nc net.Conn) {
	if c, ok := p.requests.LoadAndDelete(nc); ok {
		c.(*throttle.Ticket).Leave()
	}
}

// close closes the port and all connections that are not upgraded yet. It may be called repeatedly, and on
// nil.
func (p *webPort) close() {
	if p != nil {
		p.http.Close()
		p.port.Close()
	}
}

// upgrade turns an HTTP request into a client connection.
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
	// The JavaScript library tries the next server only if the upgrade itself fails.
	refused := p.server.clients.suspension()
	if ip, _, _ := net.SplitHostPort(r.RemoteAddr); !p.server.admitsAddress(ip, true) {
		refused = redirected
	}
	if refused != nil {
		http.Error(w, refused.Error(), http.StatusServiceUnavailable)
		return
	}
	for name, value := range o.Headers {
		w.Header().Set(name, value)
	}
	nc, hijacked, err := transport.AcceptWebSocket(w, r, o.Compression)
	if hijacked {
		defer p.server.endAccepting() // see trackConn
	}
	if err != nil {
		p.logRefusal(r, slog.LevelDebug, err)
		return
	}
	p.serve(nc, r, o)
}

// refuse answers a request with an HTTP error.
func (p *webPort) refuse(w http.ResponseWriter, r *http.Request, status int, cause error) {
	p.logRefusal(r, slog.LevelWarn, cause)
	http.Error(w, http.StatusText(status), status)
}

// logRefusal logs why a request was refused. Warnings are rate limited, because any client can cause them.
func (p *webPort) logRefusal(r *http.Request, level slog.Level, cause error) {
	s := p.server
	if level >= slog.LevelWarn {
		if ok, _ := s.webLogRate.Allow(time.Now(), maxWarnings); !ok {
			return
		}
	}
	s.log.Log(r.Context(), level, "WebSocket request refused", "addr", r.RemoteAddr, "error", cause)
}

// serve greets the client on an upgraded connection.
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

// addCookies fills in the credentials that CONNECT has omitted.
func (w *webRequest) addCookies(c *auth.Credentials) {
	c.User = cmp.Or(c.User, w.user)
	c.Password = cmp.Or(c.Password, w.password)
	c.Token = cmp.Or(c.Token, w.token)
}

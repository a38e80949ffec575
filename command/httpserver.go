package command

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"net/url"
	"strconv"
	"sync"
	"time"

	"shoal/command/upgrade"
	"shoal/node"
)

// httpServer is an HTTP listener for monitoring or profiling.
type httpServer struct {
	scheme    string
	host      string
	addr      net.Addr
	tlsConfig func() *tls.Config // nil without TLS
	listener  net.Listener       // nil while it is paused
	// writeTimeout limits the time to send a response; 0 means no limit.
	writeTimeout time.Duration
	server       *http.Server
	logger       *slog.Logger
	accepting    sync.WaitGroup
	conns        upgrade.HTTPConns
	interrupt    context.CancelFunc // ends the contexts of all requests
}

const (
	// httpReadTimeout limits the time to receive a request.
	httpReadTimeout = 5 * time.Second
	// monitorWriteTimeout limits the time to send a monitoring response. Long responses extend it.
	monitorWriteTimeout = 15 * time.Second
	// maxHeaderBytes limits the size of a request, which has no body. [http.Server] adds 4 KiB.
	maxHeaderBytes = 12 << 10
)

// listenHTTP opens a listener. Connections wait until serve is called. A non-nil tlsConfig enables TLS and is
// called for each connection.
func listenHTTP(flag, host string, port int, tlsConfig func() *tls.Config) (*httpServer, error) {
	wanted := port
	if port == node.RandomPort {
		wanted = 0
	}
	h := newHTTPServer(host, tlsConfig)
	if err := h.listen(wanted); err != nil {
		return nil, listenError(err, "--addr", flag, host, port)
	}
	h.addr = h.listener.Addr()
	return h, nil
}

func newHTTPServer(host string, tlsConfig func() *tls.Config) *httpServer {
	if tlsConfig != nil {
		return &httpServer{scheme: "https", host: host, tlsConfig: tlsConfig}
	}
	return &httpServer{scheme: "http", host: host}
}

func (h *httpServer) listen(port int) (err error) {
	h.listener, err = net.Listen("tcp", net.JoinHostPort(h.host, strconv.Itoa(port)))
	return err
}

func (h *httpServer) port() int { return portOf(h.addr) }

// address returns the configured host with the actual port.
func (h *httpServer) address() string { return net.JoinHostPort(h.host, strconv.Itoa(h.port())) }

// dashboardURL returns the URL of the dashboard for a browser on this machine.
func (h *httpServer) dashboardURL(basePath string) string {
	host := h.host
	if ip, err := netip.ParseAddr(host); isWildcardHost(host) || err == nil && ip.Is4() && ip.IsLoopback() {
		host = "localhost"
	}
	u := url.URL{Scheme: h.scheme, Host: net.JoinHostPort(host, strconv.Itoa(h.port())), Path: "/"}
	return u.JoinPath(basePath, "/").String()
}

func (h *httpServer) urls() []string { return listenerURLs(h.scheme, h.host, h.port()) }

// serve serves handler on at most maxConns connections until close is called.
func (h *httpServer) serve(handler http.Handler, maxConns int, logger *slog.Logger) {
	limiter := newConnLimiter(maxConns)
	ctx, interrupt := context.WithCancel(context.Background())
	h.server = &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: httpReadTimeout,
		ReadTimeout:       httpReadTimeout,
		WriteTimeout:      h.writeTimeout,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnState: func(nc net.Conn, state http.ConnState) {
			h.conns.Track(nc, state)
			limiter.track(nc, state)
		},
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
	}
	h.logger, h.interrupt = logger, interrupt
	if h.listener == nil {
		h.resume()
		return
	}
	h.accept()
}

func (h *httpServer) accept() {
	listener := h.listener
	if h.tlsConfig != nil {
		listener = withTLS(listener, h.tlsConfig)
	}
	h.accepting.Go(func() {
		if err := h.server.Serve(listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			h.logger.Error("HTTP listener failed", "addr", h.addr.String(), "err", err)
		}
	})
}

// pause releases the port but keeps existing connections open.
func (h *httpServer) pause() {
	if h.listener == nil {
		return // an earlier resume failed
	}
	h.listener.Close()
	h.listener = nil
	h.accepting.Wait()
}

// resume listens again after a pause.
func (h *httpServer) resume() {
	if h.listener != nil {
		return
	}
	if err := h.listen(h.port()); err != nil {
		h.logger.Error("The dashboard is unavailable because another program took its port", "err", err)
		return
	}
	h.accept()
}

// finish answers the remaining requests of a paused server and closes it.
func (h *httpServer) finish(ctx context.Context) {
	h.conns.Wait(ctx, 2*time.Second)
	h.interrupt() // a stream of events never ends by itself
	h.conns.Wait(ctx, monitorWriteTimeout)
	h.server.Close()
}

// close closes the listener and all connections.
func (h *httpServer) close() {
	if h.server == nil {
		h.pause()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), httpShutdownTimeout)
	defer cancel()
	if h.server.Shutdown(ctx) != nil {
		h.server.Close()
	}
	h.accepting.Wait()
}

// httpShutdownTimeout limits the wait for responses in progress when a listener closes.
const httpShutdownTimeout = 500 * time.Millisecond

// profileHandler serves the Go runtime's profiles for `go tool pprof`.
func profileHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// withTLS wraps listener in TLS. It calls current for each handshake and never requests a client certificate.
func withTLS(listener net.Listener, current func() *tls.Config) net.Listener {
	return tls.NewListener(listener, &tls.Config{MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := current()
			if config == nil {
				return nil, errors.New("no certificate is configured")
			}
			config = config.Clone()
			config.ClientAuth = tls.NoClientCert
			return config, nil
		}})
}

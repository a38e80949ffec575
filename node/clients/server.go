package clients

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/throttle"
	"shoal/wire"
)

// Host is the node that runs a [Server]. Many goroutines call its methods at once. They must not block.
type Host interface {
	// Info returns the node's part of INFO: ID, Name, Version, Cluster and LameDuck.
	Info() wire.ServerInfo
	// PeerURLs returns the addresses at which other servers accept TCP clients and WebSocket clients.
	PeerURLs() (tcp, web []string)
	// Dashboard returns the URL of the dashboard, or "". The server logs it when a browser uses the client port.
	Dashboard() string
	// Observer returns the receiver of connection events, or nil.
	Observer() Observer
}

// Server accepts clients and connects them to a broker. The broker's engine counts its goroutines.
type Server struct {
	broker *pubsub.Broker
	engine *transport.Engine
	host   Host
	log    *slog.Logger
	opts   atomic.Pointer[Options] // replaced only within a reload of the broker

	port        *transport.Port // nil before Listen
	acceptor    transport.Acceptor
	accepting   atomic.Int64            // accept loops and HTTP connections that may still produce a client
	webPort     *webPort                // nil without WebSocket
	webRequests throttle.Lobby          // connections to webPort that are not clients yet
	advertised  atomic.Pointer[address] // the client port as INFO shows it
	advertiser  advertiser
	gate        atomic.Pointer[Gate] // nil admits all clients

	clients          registry
	closed           closedClients
	totalConnections atomic.Uint64

	handshakes     throttle.FairRate // limits TLS handshakes
	refusalLogRate throttle.PerKey   // limits log lines about refused clients
	webLogRate     throttle.Rate     // limits log lines about refused WebSocket requests
}

// The endings of clients when the server stops or drains. Client libraries then try the next server.
var (
	shutdown = &transport.Ending{Reason: transport.ReasonServerShutdown}
	draining = &transport.Ending{Reason: transport.ReasonDraining, Text: "Server Is Draining"}
)

// New returns a server for the clients of b.
func New(b *pubsub.Broker, h Host, o Options) (*Server, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.FirstPing = cmp.Or(o.FirstPing, defaultFirstPing)
	o.LoginLimiter = cmp.Or(o.LoginLimiter, auth.NewLimiter())
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Server{broker: b, engine: b.Engine, host: h, log: o.Logger}
	s.opts.Store(&o)
	s.advertised.Store(&address{})
	s.advertiser.server, s.advertiser.wake = s, make(chan struct{}, 1)
	s.clients.init(o.MaxConnections)
	return s, nil
}

// options returns the current options. The caller must not modify them.
func (s *Server) options() *Options { return s.opts.Load() }

// Listen binds the ports. The kernel refuses connections until [Server.Serve]. An error about the WebSocket port is
// a [*WebSocketListenError].
func (s *Server) Listen(ctx context.Context) error { return s.Inherit(ctx, nil, nil) }

// Inherit is Listen with the listeners of another process. It binds the ports whose file is nil.
func (s *Server) Inherit(ctx context.Context, tcp, web *os.File) error {
	o := s.options()
	port, err := reserve(ctx, o.Host, o.Port, tcp)
	if err != nil {
		return err
	}
	if s.webPort, err = s.reserveWebPort(ctx, web); err != nil {
		port.Close()
		return &WebSocketListenError{err}
	}
	s.port = port
	s.setAdvertised(o.Advertise)
	return nil
}

func reserve(ctx context.Context, host string, port int, inherited *os.File) (*transport.Port, error) {
	if inherited != nil {
		return transport.InheritPort(inherited)
	}
	number := strconv.Itoa(max(port, 0))
	p, err := transport.Reserve(ctx, host, number)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", net.JoinHostPort(host, number), err)
	}
	return p, nil
}

// Addrs returns the addresses of the client port and the WebSocket port. Each is nil unless Listen has bound it.
func (s *Server) Addrs() (tcp, web net.Addr) {
	if s.port != nil {
		tcp = s.port.Addr
	}
	if s.webPort != nil {
		web = s.webPort.port.Addr
	}
	return tcp, web
}

// Serve starts to accept clients, after [Server.Listen], and returns. To stop the server, end ctx and call
// [Server.Close].
func (s *Server) Serve(ctx context.Context) error {
	s.advertiser.refresh()
	s.engine.Goroutines.Go(func() { s.advertiser.run(ctx) })
	listener, err := s.port.Listen()
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("listen on %s: %w", s.port.Addr, err)
	}
	s.beginAccepting()
	go func() {
		defer s.endAccepting()
		s.acceptor.Run(ctx, s.engine.WithSpareFile(listener), s.log, "client", s.accept)
	}()
	if s.webPort != nil {
		return s.webPort.listen(ctx)
	}
	return nil
}

// beginAccepting counts a goroutine that may produce clients, until it calls endAccepting.
func (s *Server) beginAccepting() {
	s.engine.Goroutines.Add(1)
	s.accepting.Add(1)
}

func (s *Server) endAccepting() {
	s.accepting.Add(-1)
	s.engine.Goroutines.Done()
}

// Stuck reports whether one new connection has been blocking the client port for too long.
func (s *Server) Stuck(now time.Time) bool { return s.acceptor.Stuck(now) }

// SetDraining starts or stops draining, and notifies the clients. A draining server refuses new clients and does
// not advertise its own addresses.
func (s *Server) SetDraining(on bool) {
	if on {
		s.clients.suspend(draining)
	} else {
		s.clients.suspend(nil)
	}
	s.advertiser.setWithdrawn(on)
}

// StopAccepting closes the ports and refuses all new clients. Connected clients stay.
func (s *Server) StopAccepting() {
	if s.port != nil {
		s.port.Close()
	}
	s.webPort.close()
	s.clients.close(shutdown)
}

// Close stops accepting, ends all clients gracefully, and waits until they have left.
func (s *Server) Close() {
	s.StopAccepting()
	for _, c := range s.clients.all() {
		c.End(shutdown)
	}
	<-s.clients.empty
}

// Cut ends all clients at once and drops their backlogs. It makes a running [Server.Close] return soon.
func (s *Server) Cut() {
	s.clients.close(shutdown)
	var wg sync.WaitGroup
	for _, c := range s.clients.all() {
		wg.Go(func() { c.Cut(shutdown) }) // in parallel, because each waits for the socket's reader
	}
	wg.Wait()
}

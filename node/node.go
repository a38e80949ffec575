package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nkeys"

	"shoal/membership"
	"shoal/node/auth"
	"shoal/node/clients"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/throttle"
)

// Node is one running broker. Make it with [New].
type Node struct {
	opts atomic.Pointer[Options] // replaced by Reload
	// reloading is held while Reload replaces opts and what depends on them.
	reloading sync.Mutex

	log   *slog.Logger
	id    string
	start time.Time
	// name is what other servers know the node by: its configured name, or its ID. called is what people call it.
	name      string
	called    atomic.Pointer[string]
	dashboard atomic.Pointer[string] // its URL, nil or empty if there is none

	system  *SystemClient // nil if nothing is attached
	clients *clients.Server

	strangers     throttle.Lobby  // connections to the cluster port that have proved nothing yet
	strangerLines throttle.PerKey // what the log has of them

	routeDoor transport.Acceptor

	cluster       clusterName
	routeListener net.Listener // nil if the node is to stay alone
	routeHost     string       // what peers are told
	routePort     int
	routes        routes
	targets       targets
	dialWake      chan struct{}
	dialErrors    throttle.Rate // of what the log has of attempts to get a route
	readiness     readiness
	members       members
	peerLog       peerLog
	asks          asks
	secrets       secrets
	peerFailures  *auth.Limiter // and of peers: who guesses at one port is to disturb nobody at the other
	drain         drain
	failure       atomic.Pointer[error] // why the node has stopped by itself
	lasting       warnings              // about the server and its machine

	firstRoutePing time.Duration
	quietRoute     time.Duration // how long nothing may come over a route to a server that does not gossip before it is pinged

	broker *pubsub.Broker
	engine *transport.Engine
	tuning tuning
	state  state
	done   chan struct{}
}

// New makes a node. It does nothing until it is started.
func New(opts Options) (*Node, error) { return newNode(opts, tuning{}) }

// tuning holds settings that only tests change. Zero values mean the defaults.
type tuning struct {
	wideFanOut   int
	maxPause     time.Duration
	noQueueWatch bool
	firstPing    time.Duration
	loginLimiter *auth.Limiter
}

func newNode(opts Options, tune tuning) (*Node, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	key, err := nkeys.CreateServer()
	if err != nil {
		return nil, fmt.Errorf("create server ID: %w", err)
	}
	id, err := key.PublicKey()
	if err != nil {
		return nil, fmt.Errorf("create server ID: %w", err)
	}
	n := &Node{
		start: time.Now(),
		log:   opts.Logger,
		id:    id,
		name:  opts.ServerName,

		firstRoutePing: firstRoutePing,
		quietRoute:     quietRoute,

		peerFailures: auth.NewLimiter(),
		dialWake:     make(chan struct{}, 1),
		done:         make(chan struct{}),
	}
	n.opts.Store(&opts)
	n.tuning = tune
	if n.broker, err = pubsub.New(n.brokerOptions(&opts)); err != nil {
		return nil, err
	}
	n.engine = n.broker.Engine
	if n.name == "" {
		n.name = id
	}
	n.called.Store(&n.name)
	if n.clients, err = clients.New(n.broker, clientHost{n}, opts.clientOptions(tune)); err != nil {
		return nil, err
	}
	n.routes.init()
	n.cluster.init(opts.Cluster.Name)
	n.targets.init(opts.Cluster.ConnectRetries, n.wakeDialer)
	n.broker.RestrictRoutes(opts.Cluster.Permissions.rules())
	n.readiness.init(n)
	n.members.node = n
	n.peerLog.init(n)
	n.strangers.Max = min(maxStrangers, opts.share())
	n.asks.init(n)
	return n, nil
}

// options returns what the node is configured with at this moment. They are not changed, but replaced.
func (n *Node) options() *Options { return n.opts.Load() }

// Start binds the client port and serves it until ctx ends or [Node.Shutdown] is called. It returns
// as soon as clients can connect. A node can be started once.
func (n *Node) Start(ctx context.Context) error {
	if !n.state.begin() {
		return errors.New("the node was started before")
	}
	if err := n.listen(ctx); err != nil {
		close(n.done)
		return err
	}

	n.log.Info("Starting shoal")
	n.log.Info("  Version:  " + Version)
	n.log.Info("  Protocol: " + ProtocolVersion)
	n.log.Info("  Name:     " + n.Name())
	n.log.Info("  ID:       " + n.id)
	n.system.start(ctx)
	running, stop := context.WithCancel(ctx)
	n.state.set(stop)
	alarms, stopAlarms := context.WithCancel(context.WithoutCancel(ctx))
	n.engine.Goroutines.Go(func() { n.engine.Alarms.Run(alarms) })
	n.checkWarnings(time.Now())
	n.engine.Goroutines.Go(func() { n.watchWarnings(running) })
	n.engine.Goroutines.Go(func() {
		defer stopAlarms()
		<-running.Done()
		n.windUp()
	})
	var failed error
	if n.routeListener != nil {
		if failed = n.startCluster(running); failed == nil {
			failed = n.Err() // a server with the same name, say
		}
	}
	if failed == nil {
		failed = n.clients.Serve(running)
	}
	if failed != nil {
		stop()
	}
	go func() { // ends when everything else has; done is how others wait for it
		n.engine.Goroutines.Wait()
		close(n.done)
	}()
	if failed != nil {
		<-n.done
		return failed
	}
	n.drain.allow(true)
	n.log.Info("Listening for client connections on " + withPort(n.options().Host, n.Addr()))
	if n.options().ProxyProtocol {
		n.log.Info("PROXY protocol enabled for client connections")
	}
	switch t := n.options().TLS; {
	case t == nil:
	case t.HandshakeFirst && t.HandshakeDelay == 0:
		n.log.Info("TLS required for client connections")
		n.log.Warn("Clients that do not begin with the TLS handshake cannot connect")
	case !t.HasCertificate():
		n.log.Info("TLS for client connections is left to a proxy, as there is no certificate")
	case t.AllowPlain:
		n.log.Info("TLS available for client connections")
	default:
		n.log.Info("TLS required for client connections")
	}
	if addr := n.WebSocketAddr(); addr != nil {
		n.log.Info("Listening for WebSocket clients on " + n.webScheme() + withPort(n.options().WebSocket.Host, addr))
	}
	n.log.Info("Server is ready")
	return nil
}

// listen takes the ports, and opens that for routes.
func (n *Node) listen(ctx context.Context) error {
	number := func(port int) string { return strconv.Itoa(max(port, 0)) }
	err := n.clients.Listen(ctx)
	if err != nil {
		return err
	}
	if cluster := &n.options().Cluster; cluster.Port != 0 {
		addr := net.JoinHostPort(cluster.Host, number(cluster.Port))
		n.routeListener, err = new(net.ListenConfig).Listen(ctx, "tcp", addr)
		if err != nil {
			n.clients.StopAccepting()
			return &ClusterListenError{fmt.Errorf("listen on %s: %w", addr, err)}
		}
	}
	n.nameItself()
	return nil
}

// startCluster begins to serve and to dial peers, and waits for their interest, so that the first
// message of the first client reaches everybody.
func (n *Node) startCluster(running context.Context) error {
	opts := &n.options().Cluster
	n.routeHost, n.routePort = opts.Host, n.routeListener.Addr().(*net.TCPAddr).Port
	if opts.Advertise != "" {
		host, port, _ := transport.SplitAdvertised(opts.Advertise) // was validated
		n.routeHost = host
		if port != 0 {
			n.routePort = port
		}
	}
	n.asks.start(running)
	if name, fixed := n.cluster.get(); fixed {
		n.log.Info("Cluster name is " + name)
	} else {
		n.log.Info("Cluster name was not configured, the servers agree on one")
	}
	n.log.Info("Listening for route connections on " + n.ClusterAddr().String())
	if opts.TLS != nil && opts.TLS.Config().InsecureSkipVerify {
		n.log.Warn("The certificates of servers that this one connects to are not verified, as insecure wants it")
	}
	for _, u := range opts.Routes {
		n.targets.configure(u)
	}
	if !opts.NoGossip {
		switch err := n.members.start(running); {
		case err == nil:
			n.engine.Goroutines.Go(func() { n.members.run(running) })
		case len(opts.Join) > 0:
			return fmt.Errorf("gossip: %w", err)
		default:
			n.log.Warn("This node does not gossip", "error", err)
		}
	}
	if text := n.openPort(n.routeListener.Addr().(*net.TCPAddr)); text != "" {
		n.log.Warn(text)
	}
	n.engine.Goroutines.Go(func() { n.peerLog.run(running) })
	n.engine.Goroutines.Go(func() { n.acceptRoutes(running) })
	n.engine.Goroutines.Go(func() { n.dialAll(running) })
	n.readiness.wait(running, opts.ReadyTimeout)
	n.members.setState(membership.Active)
	return nil
}

// clusterPort returns the number of the port for routes and gossip.
func (n *Node) clusterPort() int { return n.routeListener.Addr().(*net.TCPAddr).Port }

// windUp ends everything in good order. Peers and clients are told before anything is closed, and
// routes are closed when the last client has gone, so that what clients sent until then arrives.
func (n *Node) windUp() {
	n.drain.allow(false)
	n.clients.StopAccepting()
	why := &transport.Ending{Reason: transport.ReasonServerShutdown}
	if n.routeListener != nil {
		n.routeListener.Close()
		n.withdraw(true)
		n.clients.Withdraw()
	}
	if n.system != nil {
		n.system.service.Leaves()
	}
	var left sync.WaitGroup
	var told []string // that this node stops
	for _, r := range n.routes.list() {
		told = append(told, r.peer().ID)
	}
	left.Go(func() { n.members.leave(told) })
	n.clients.Close()
	n.system.stop()
	n.routes.close(why)
	left.Wait()
	n.members.close()
}

// fail stops the node for a reason that [Node.Err] tells.
func (n *Node) fail(err error) {
	if !n.failure.CompareAndSwap(nil, &err) {
		return
	}
	n.log.Error("Stopping: " + err.Error())
	if stop := n.state.end(); stop != nil {
		stop()
	}
}

// Err returns why the node has stopped by itself, or nil.
func (n *Node) Err() error {
	if err := n.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// withdraw tells the peers that no client should come here any more, nor any request for a queue
// group; and if leaving, not to look for this node again.
func (n *Node) withdraw(leaving bool) {
	n.broker.WithdrawQueues()
	info := n.routeInfo(nil)
	info.LameDuck = true
	info.Shoal.Leaving = leaving
	n.routes.broadcast(info.Append(nil))
}

// ClusterListenError says that the port for routes could not be opened, rather than that for clients.
type ClusterListenError struct{ Err error }

// Error implements error.
func (e *ClusterListenError) Error() string { return "cluster: " + e.Err.Error() }

// Unwrap returns the reason.
func (e *ClusterListenError) Unwrap() error { return e.Err }

// Shutdown stops the node: it accepts nobody any more, sends what is waiting, and closes all
// connections. When ctx ends first, it drops what is still waiting and returns the error of ctx.
// A node that was never started is stopped already.
func (n *Node) Shutdown(ctx context.Context) error {
	stop := n.state.end()
	if stop == nil {
		return nil
	}
	if end, ok := ctx.Deadline(); ok {
		// The rest is for the peers to get what clients have said.
		n.engine.SetReadRestDeadline(time.Now().Add(time.Until(end) * 2 / 3))
	}
	stop()
	select {
	case <-n.done:
		return nil
	case <-ctx.Done():
		n.clients.Cut()
		n.routes.cut(&transport.Ending{Reason: transport.ReasonServerShutdown})
		<-n.done
		return ctx.Err()
	}
}

// Done is closed when the node has stopped, after which none of its goroutines is left.
func (n *Node) Done() <-chan struct{} { return n.done }

// ID returns the server ID, which is new for every Node.
func (n *Node) ID() string { return n.id }

// ClusterAddr returns the address of the listener for routes, or nil if there is none.
func (n *Node) ClusterAddr() net.Addr {
	if n.routeListener == nil {
		return nil
	}
	return n.routeListener.Addr()
}

// acceptRoutes accepts peers until the listener is closed.
func (n *Node) acceptRoutes(ctx context.Context) {
	n.routeDoor.Run(ctx, n.engine.WithSpareFile(n.routeListener), n.log, "peer", func(nc net.Conn) {
		r := n.newRoute(nc, nil)
		if !n.routes.add(r) {
			r.discard()
			return
		}
		if n.engine.OutOfFiles() {
			n.clients.FreeFiles()
		}
		r.newcomer = n.strangers.Enter(r.Addr(), r.giveWay)
		r.begin()
	})
}

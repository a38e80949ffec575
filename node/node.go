package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nkeys"

	"shoal/node/auth"
	"shoal/node/clients"
	"shoal/node/mesh"
	"shoal/node/pubsub"
	"shoal/node/transport"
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

	drain   drain
	failure atomic.Pointer[error] // why the node has stopped by itself
	lasting warnings              // about the server and its machine

	broker *pubsub.Broker
	mesh   *mesh.Mesh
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

	firstRoutePing, idleRoutePing time.Duration
	firstPing                     time.Duration
	loginLimiter                  *auth.Limiter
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

		done: make(chan struct{}),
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
	if n.mesh, err = mesh.New(n.broker, meshHost{n}, n.meshOptions(&opts)); err != nil {
		return nil, err
	}
	n.handleRequests()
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
	if n.mesh.Addr() != nil {
		if failed = n.mesh.Start(running); failed == nil {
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
	err := n.clients.Listen(ctx)
	if err != nil {
		return err
	}
	if err := n.mesh.Listen(ctx); err != nil {
		n.clients.StopAccepting()
		return &ClusterListenError{err}
	}
	n.nameItself()
	return nil
}

// windUp ends everything in good order. Peers and clients are told before anything is closed, and
// routes are closed when the last client has gone, so that what clients sent until then arrives.
func (n *Node) windUp() {
	n.drain.allow(false)
	n.clients.StopAccepting()
	if n.mesh.Addr() != nil {
		n.mesh.Withdraw(true)
		n.clients.Withdraw()
	}
	if n.system != nil {
		n.system.service.Leaves()
	}
	n.mesh.Close(func() {
		n.clients.Close()
		n.system.stop()
	})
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
		n.mesh.Cut()
		<-n.done
		return ctx.Err()
	}
}

// Done is closed when the node has stopped, after which none of its goroutines is left.
func (n *Node) Done() <-chan struct{} { return n.done }

// ID returns the server ID, which is new for every Node.
func (n *Node) ID() string { return n.id }

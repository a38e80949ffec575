package mesh

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/throttle"
)

// Host is the server that a mesh belongs to. Any goroutine may call its methods, and they must not block.
type Host interface {
	// Name returns the display name of the server.
	Name() string
	// ClientURLs returns the host:port addresses of the server's ports for clients.
	ClientURLs() (tcp, webSocket []string)
	// Status reports whether the server drains, is in lame duck mode, and can trace messages.
	Status() (draining, lameDuck, tracing bool)
	// PeersChanged is called when [Mesh.Peers] may have changed.
	PeersChanged()
	// FreeFile is called when a peer has taken the last file descriptor. It should close another connection.
	FreeFile()
	// StateSaved is called regularly with the result of the last write to the state directory.
	StateSaved(err error)
	// Fail stops the server because it cannot stay in the cluster.
	Fail(err error)
}

// Mesh connects one server to the other servers of its cluster.
type Mesh struct {
	opts    atomic.Pointer[Options]
	broker  *pubsub.Broker
	engine  *transport.Engine
	host    Host
	network Network
	log     *slog.Logger

	id        string
	name      string // the configured name, or the ID
	start     time.Time
	cluster   clusterName
	failed    atomic.Bool // the mesh has called Host.Fail
	inherited *State      // nil unless the mesh continues that of another process

	listener   net.Listener // nil without a cluster port
	routeHost  string       // the advertised address
	routePort  int
	acceptor   transport.Acceptor
	lobby      throttle.Lobby  // accepted connections that have not authenticated yet
	refusalLog throttle.PerKey // limits the log lines about them
	logins     *auth.Limiter   // counts failed logins, apart from those of clients
	keyCache   keyCache

	targets    targets
	dialWake   chan struct{}
	dialErrors throttle.Rate // limits the log lines about failed attempts

	routes    routes
	readiness readiness
	members   members
	peerLog   peerLog
	requests  requests
	streams   streams
}

// New returns a mesh whose routes are sessions of b. Without a cluster port it has no peers, and need not be started.
func New(b *pubsub.Broker, host Host, o Options) (*Mesh, error) {
	if b == nil || host == nil {
		return nil, errors.New("mesh: a broker and a host are required")
	}
	if err := o.complete(); err != nil {
		return nil, err
	}
	m := &Mesh{
		broker:   b,
		engine:   b.Engine,
		host:     host,
		network:  o.Network,
		log:      o.Logger,
		id:       o.ID,
		name:     cmp.Or(o.ServerName, o.ID),
		start:    o.Start,
		logins:   auth.NewLimiter(),
		dialWake: make(chan struct{}, 1),
	}
	m.opts.Store(&o)
	m.routes.init()
	m.streams.init()
	m.streams.register(gossipWord, admitGossip)
	m.cluster.init(o.Cluster.Name)
	m.targets.init(o.Cluster.ConnectRetries, m.wakeDialer)
	m.readiness.init(m)
	m.members.mesh = m
	m.peerLog.init(m)
	m.lobby.Max = o.MaxUnauthenticated
	m.requests.init(m)
	m.HandleRequest(figuresCommand, false, m.listRoutes)
	b.RestrictRoutes(o.Cluster.Permissions.rules())
	return m, nil
}

// options returns the current options. A reload replaces them and never modifies them.
func (m *Mesh) options() *Options { return m.opts.Load() }

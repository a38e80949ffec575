package node

import (
	"cmp"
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
	"shoal/node/warnings"
)

// Node is one running server. Create it with [New].
type Node struct {
	broker  *pubsub.Broker
	clients *clients.Server
	mesh    *mesh.Mesh
	system  *SystemClient // nil without a system service
	service SystemService
	streams *streamHost // nil without JetStream

	opts     atomic.Pointer[Options]
	reloadMu sync.Mutex // serializes the replacement of opts and of the options of the parts
	tuning   tuning
	log      *slog.Logger

	id        string
	start     time.Time
	name      atomic.Pointer[string] // the display name
	dashboard atomic.Pointer[string] // the dashboard's URL, if any

	state    lifecycle
	drain    drain
	upgrade  upgrade
	warnings warnings.List
}

// New returns a node, which does nothing until [Node.Start].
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
	n := &Node{id: id, start: time.Now(), log: opts.Logger, tuning: tune}
	n.state.done = make(chan struct{})
	n.opts.Store(&opts)
	n.name.Store(new(cmp.Or(opts.ServerName, id)))
	if p := opts.Predecessor; p != nil {
		if err := checkFixed(p.Fixed, opts.fixed()); err != nil {
			return nil, err
		}
		n.id, n.start = p.ID, p.Start
		n.name.Store(&p.Name)
	}
	if n.broker, err = pubsub.New(n.brokerOptions(&opts)); err != nil {
		return nil, err
	}
	if n.clients, err = clients.New(n.broker, clientHost{n}, opts.clientOptions(tune)); err != nil {
		return nil, err
	}
	if n.mesh, err = mesh.New(n.broker, meshHost{n}, n.meshOptions(&opts)); err != nil {
		return nil, err
	}
	if n.streams, err = newStreamHost(n); err != nil {
		return nil, err
	}
	n.handleRequests()
	return n, nil
}

// options returns the current options. The caller must not modify them.
func (n *Node) options() *Options { return n.opts.Load() }

// ID returns the server ID, which is new for every Node without a Predecessor.
func (n *Node) ID() string { return n.id }

// Options returns the current options, with defaults. They contain secrets, and the caller must not modify
// them.
func (n *Node) Options() Options { return *n.options() }

// Broker returns the node's broker, for clients within the process: see [pubsub.Broker.NewLocal].
func (n *Node) Broker() *pubsub.Broker { return n.broker }

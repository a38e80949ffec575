package cluster

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/group"
	"shoal/streams/link"
)

// DefaultReplaceAfter is the default of [Settings.ReplaceAfter].
const DefaultReplaceAfter = 5 * time.Minute

const (
	tickInterval = 250 * time.Millisecond // for what no event announces, and for retries in the background
	stepTimeout  = 5 * time.Second        // for one attempt in the background
)

// NodeID identifies a node by its store.
type NodeID = streams.NodeID

// Options configures a node of a cluster.
type Options struct {
	// Engine configures the store. Open sets its Network and OnChange.
	Engine streams.Options
	// Name is the server's name. A new store under the name of an offline node counts as a lost disk.
	Name     string
	Settings Settings
	// Dial connects to a server, which passes its end to [Cluster.Accept].
	Dial func(ctx context.Context, server string) (net.Conn, error)
	// MayFound, if set, returns false while the server has seeds or routes and has reached none of them.
	MayFound func() bool
	// OnChange, if set, reports that the result of Stream or Lookup may have changed. It must not block.
	OnChange func(account, name string)
	// Quiesce, if set, is called before streams lose their leader by plan. It lets the publishes under way arrive.
	Quiesce func(context.Context, []*streams.Stream, Successor) (resume func())
	// Predecessor, if set, makes the node continue a paused one in another process. It is paused until [Cluster.Resume].
	Predecessor *Standing
}

// Successor describes a planned change of leader. It is zero if a stream moves to another group.
type Successor struct {
	Node    NodeID
	IsQuiet bool // it is for an upgrade or for balance, so clients should not notice it
}

// Settings are the options that a reload can change. UniqueTag, ReplaceAfter and Accounts should be the same on
// all nodes.
type Settings struct {
	Cluster      string // the name that a placement can ask for
	Tags         []string
	UniqueTag    string        // replicas of a stream have different tags with this prefix
	ReplaceAfter time.Duration // how long a node may be offline before others take over its replicas

	MaxMemory, MaxStorage int64                        // for this server; negative for no limit
	Accounts              map[string]api.AccountLimits // an account that is not listed has no limits
}

func (s *Settings) limits(account string) api.AccountLimits {
	if limits, ok := s.Accounts[account]; ok {
		return limits
	}
	return api.Unlimited()
}

// Cluster is one node's part of a cluster.
type Cluster struct {
	opts     Options
	settings atomic.Pointer[Settings]
	log      *slog.Logger
	hub      *link.Hub
	engine   atomic.Pointer[streams.Engine]
	waiting  atomic.Pointer[error] // why the node is not a member yet
	draining atomic.Bool
	upgrade  upgrade

	ctx     context.Context // ends at Close
	cancel  context.CancelFunc
	opening turn // held during Open
	close   func() error
	jobs    jobs

	replicasChanged event // the engine reports a new leader, members or health
	topologyChanged event // the record of a node or group, or the status of a node
	anyChanged      event // the topology or any record

	follower follower
	reporter reporter
	peers    peers
	governor governor
	mover    *mover
}

var errNotOpen = errors.New("the stream store is not open")

// New returns a node that has links but no store yet. The caller must close it.
func New(o Options) *Cluster {
	c := &Cluster{opts: o, log: cmp.Or(o.Engine.Log, slog.New(slog.DiscardHandler)), opening: newTurn()}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.close = sync.OnceValue(c.shutDown)
	c.jobs.init()
	c.follower.init()
	c.reporter.init()
	c.peers.init()
	c.governor.turn = newTurn()
	c.Configure(o.Settings)
	if p := o.Predecessor; p != nil {
		c.draining.Store(p.Draining)
		c.upgrade.yielding.Store(true)
		c.upgrade.paused.Store(true)
	}
	c.hub = link.New(link.Options{Name: o.Name, Dial: o.Dial, Receive: c.receive, OnChange: c.peers.linksChanged.Wake, Eager: o.Predecessor != nil, Log: c.log})
	c.handle(methodEngine, func(_ context.Context, _ NodeID, body []byte) ([]byte, error) { return c.Engine().Answer(body) })
	c.handle(methodChange, serve(c.serveChange))
	c.handle(methodSettle, serve(c.serveSettle))
	c.handle(methodStepDown, serve(c.serveStepDown))
	c.handle(methodUsage, serve(c.serveUsage))
	c.handle(methodYield, c.serveYield)
	c.handle(methodPause, c.servePause)
	c.hub.HandleOpen(methodJoin, serve(c.serveJoin))
	c.hub.HandleOpen(methodStatus, c.serveStatus)
	c.mover = newMover(c)
	c.repeat(&c.peers.linksChanged, tickInterval, c.checkLinks)
	return c
}

// Open opens the store and begins to take part in the cluster. It does not wait for a leader. If the journal is
// damaged, it waits until peers show a working cluster, and then starts as a new node.
func (c *Cluster) Open(ctx context.Context) error {
	if err := c.opening.take(ctx); err != nil {
		return err
	}
	defer c.opening.release()
	if c.ctx.Err() != nil {
		return streams.ErrClosed
	}
	o := c.opts.Engine
	o.Network, o.OnChange = network{c.hub}, c.engineChanged
	e, err := streams.Open(o)
	if errors.Is(err, streams.ErrJournal) {
		if err = c.setJournalAside(ctx, err); err == nil {
			e, err = streams.Open(o)
		}
	}
	if err != nil {
		return err
	}
	c.waiting.Store(nil)
	c.engine.Store(e)
	c.refresh(ctx) // the loop below retries
	c.publishStatus()
	c.hub.SetIdentity(e.ID(), e.Cluster())

	c.repeat(&c.follower.news, time.Second, func() { c.refresh(c.ctx) })
	c.repeat(&c.replicasChanged, tickInterval, c.publishStatus)
	c.repeat(&c.replicasChanged, time.Minute, (&scanner{Cluster: c}).step)
	c.repeat(&c.topologyChanged, tickInterval, (&former{Cluster: c, hasJoined: c.opts.Predecessor != nil}).step)
	c.repeat(&c.topologyChanged, time.Second, c.hostGroups)
	c.repeat(&c.topologyChanged, time.Second, c.govern)
	c.repeat(new(event), tickInterval, (&limiter{Cluster: c}).step)
	return nil
}

// Close closes the store and the links. Call [Cluster.Drain] first to spare the other nodes an election.
func (c *Cluster) Close() error { return c.close() }

func (c *Cluster) shutDown() (err error) {
	c.cancel()
	c.opening.take(context.Background())
	defer c.opening.release()
	if e := c.Engine(); e != nil {
		err = e.Close()
	}
	c.hub.Close()
	c.jobs.wait()
	return err
}

// Configure replaces the settings. The caller must not modify them afterwards.
func (c *Cluster) Configure(s Settings) {
	s.ReplaceAfter = cmp.Or(s.ReplaceAfter, DefaultReplaceAfter)
	c.settings.Store(&s)
	if c.Engine() != nil {
		c.publishStatus()
		c.setAllLimits()
		c.wakeTopology()
	}
}

// Engine returns the store, or nil until Open has opened it.
func (c *Cluster) Engine() *streams.Engine { return c.engine.Load() }

// ID returns the identity of this node, or 0 until the store is open.
func (c *Cluster) ID() NodeID {
	if e := c.Engine(); e != nil {
		return e.ID()
	}
	return 0
}

// Hub returns the links. The methods that begin with "cluster." and "move." are taken.
func (c *Cluster) Hub() *link.Hub { return c.hub }

// SetServers sets the other servers that store streams.
func (c *Cluster) SetServers(ids []string) { c.hub.SetServers(ids) }

// Accept takes over a connection that a server has dialed.
func (c *Cluster) Accept(nc net.Conn, server string) { c.hub.Accept(nc, server) }

// Handle is [link.Hub.Handle].
func (c *Cluster) Handle(method string, f link.Handler) { c.hub.Handle(method, f) }

// network lets the engine use the links.
type network struct{ *link.Hub }

func (n network) Call(ctx context.Context, to NodeID, request []byte) ([]byte, error) {
	return n.CallBulk(ctx, to, methodEngine, request)
}

func (c *Cluster) receive(envelope group.Envelope) {
	if e := c.Engine(); e != nil {
		e.Receive(envelope)
	}
}

// replica returns this node's replica of a group, or nil.
func (c *Cluster) replica(group uint32) *streams.Replica {
	if e := c.Engine(); e != nil {
		return e.Replica(group)
	}
	return nil
}

// leading returns this node's replica of a group if it leads, and otherwise nil.
func (c *Cluster) leading(group uint32) *streams.Replica {
	if r := c.replica(group); r != nil && r.IsLeader() {
		return r
	}
	return nil
}

func (c *Cluster) engineChanged(r *streams.Replica, s *streams.Stream) {
	if r.Group() == catalog.GroupID {
		c.follower.news.Wake()
	}
	switch {
	case s == nil:
		c.replicasChanged.Wake()
	case r.Group() != catalog.GroupID && c.Engine() != nil:
		c.notify(nameOf(s))
		c.wakeStream(r.Group(), nameOf(s))
	}
	c.anyChanged.Wake()
}

func (c *Cluster) wakeTopology() {
	c.topologyChanged.Wake()
	c.anyChanged.Wake()
}

func (c *Cluster) notify(name catalog.Name) {
	if c.opts.OnChange != nil {
		c.opts.OnChange(name.Account, name.Stream)
	}
}

func (c *Cluster) quiesce(ctx context.Context, list []*streams.Stream, next Successor) (resume func()) {
	if c.opts.Quiesce == nil || len(list) == 0 {
		return func() {}
	}
	return c.opts.Quiesce(ctx, list, next)
}

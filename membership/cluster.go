package membership

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"shoal/throttle"
)

var (
	errClosed     = errors.New("membership has been closed")
	errHasLeft    = errors.New("this server has left the cluster")
	errNotAMember = errors.New("no such member")
)

// defaultResolver looks up the names of seeds.
var defaultResolver resolver = net.DefaultResolver

// Cluster is this node's membership in a cluster.
type Cluster struct {
	o       Options
	timing  timing
	limit   *throttle.PerKey
	view    *view
	keyring *Keyring
	tags    localTags
	joiner  *joiner

	inspector  *inspector
	transport  *transport
	admission  *admission
	logAdapter *logAdapter
	conf       *serf.Config
	serf       *serf.Serf
	list       *memberlist.Memberlist
	events     chan serf.Event
	queries    chan *serf.Query

	drift           atomic.Uint64
	stuck, stopped  atomic.Bool
	listing         atomic.Bool // a call to serf.Members is in progress
	checking        sync.Map    // IDs of the members that Check is probing
	warnedOfStreams atomic.Bool

	peersMu sync.Mutex // guards peers
	peers   peersFile

	stateErr atomic.Pointer[error] // result of the last update of the peers file

	ctx         context.Context // canceled by Close
	cancel      context.CancelFunc
	wg          sync.WaitGroup // goroutines that end with ctx
	ended       chan struct{}  // closed when serf has shut down
	eventReader sync.WaitGroup // the readEvents goroutine, which outlives serf

	mu     sync.Mutex // guards closed and left
	closed bool       // no more goroutines are started
	left   bool       // Leave was called

	leaveMu sync.Mutex // serializes serf's Leave and Shutdown, which must not overlap
}

// Start creates a cluster with this node as its only member, and keeps joining the seeds in the background
// until Close. Canceling ctx after Start has returned has no effect.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := o.check(); err != nil {
		return nil, err
	}
	boot := time.Now()
	tags, err := o.tags(boot)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		o: o, timing: o.Profile.timing(), limit: new(throttle.PerKey), view: newView(),
		events: make(chan serf.Event, eventBacklog), queries: make(chan *serf.Query, queryBacklog),
		ended: make(chan struct{}),
	}
	c.tags.tags = tags
	if c.keyring, err = newKeyring(o.Keys); err != nil {
		return nil, err
	}
	c.keyring.c = c
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	c.joiner = newJoiner(c)
	for _, s := range o.Join {
		if err := c.joiner.seeds.add(s); err != nil {
			return nil, err
		}
	}
	c.loadPeers(boot)
	if p := o.Predecessor; p != nil {
		for _, addr := range p.Members {
			c.joiner.seeds.addHint(addr, boot.Add(peerTTL))
		}
	}
	c.inspector = &inspector{view: c.view, keyring: c.keyring.keys}
	c.admission = &admission{accepted: make(map[string]validMember), self: o.ID, cluster: o.Cluster, view: c.view, log: o.Logger, limit: c.limit}
	c.logAdapter = &logAdapter{log: o.Logger, limit: c.limit, noUDP: c.useStreams,
		probeFailed: func(id string) { c.view.probeFailed(time.Now(), id) }}
	c.transport = newTransport(&c.o, c.inspector, c.limit)
	c.transport.serveOffer = func(nc net.Conn) { c.serveOffer(nc, nc.RemoteAddr().String()) }
	c.transport.isSeed = c.joiner.seeds.isConfigured
	c.transport.keys = c.keyring.Keys
	c.conf = c.configure(tags)

	c.eventReader.Go(c.readEvents)
	if c.serf, err = serf.Create(c.conf); err != nil {
		c.cancel()
		_ = c.transport.Shutdown()
		close(c.ended)
		c.eventReader.Wait()
		return nil, fmt.Errorf("cannot start gossip: %w", err)
	}
	c.list = c.serf.Memberlist()
	if o.Packets == nil {
		o.Logger.Warn("There is no UDP socket for gossip: all of it goes over TCP")
	}
	for _, run := range []func(context.Context){c.joiner.run, c.joiner.resyncAll, c.maintain, c.watchShutdown} {
		c.wg.Go(func() { run(c.ctx) })
	}
	for range queryWorkers {
		c.wg.Go(func() { c.serveQueries(c.ctx) })
	}
	return c, nil
}

// loadPeers adds the addresses in the peers file as temporary seeds.
func (c *Cluster) loadPeers(now time.Time) {
	c.peers.dir = c.o.StateDir
	if c.peers.dir == "" {
		return
	}
	list, err := readPeers(c.peers.dir)
	if err != nil {
		c.o.Logger.Warn("Cannot read the list of peers", "error", err)
	}
	c.peers.list = list
	for _, p := range list {
		c.joiner.seeds.addHint(p.Gossip, now.Add(peerTTL))
	}
}

// watchShutdown reports an unexpected shutdown of serf.
func (c *Cluster) watchShutdown(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-c.serf.ShutdownCh():
		if ctx.Err() == nil {
			c.stopped.Store(true)
			c.o.Logger.Error("Gossip has stopped unexpectedly: this server should be restarted")
			if c.o.OnStop != nil {
				c.o.OnStop()
			}
		}
	}
}

// useStreams switches the packets for a member to a stream, because UDP does not reach it.
func (c *Cluster) useStreams(id string) {
	m, ok := c.view.member(id)
	if !ok {
		return
	}
	if c.transport.tunnels.enable(m.Gossip, time.Now()) && !c.warnedOfStreams.Swap(true) {
		c.o.Logger.Warn("Gossip packets over UDP get lost, so they go over TCP; is the cluster port open for UDP?", "member", m.describe())
	}
}

// spawn runs f in a goroutine that Close waits for. It does nothing after Close.
func (c *Cluster) spawn(f func(ctx context.Context)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(func() { f(c.ctx) })
	}
}

// checkRunning returns an error after Leave or Close.
func (c *Cluster) checkRunning() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return errClosed
	case c.left:
		return errHasLeft
	}
	return nil
}

// isAlone reports whether this node is the only live member.
func (c *Cluster) isAlone() bool { return c.list.NumMembers() <= 1 }

// waitForView waits up to 100 ms for the view to catch up with memberlist.
func (c *Cluster) waitForView(ctx context.Context) {
	for range 20 {
		n := 0
		for _, m := range c.view.members() {
			if m.IsLive() {
				n++
			}
		}
		if n >= c.list.NumMembers() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// ServeStream takes over an inbound stream that a peer opened with [Options.Dial]. It does not block. It calls
// proved once the peer has proved that it has a gossip key, and never if gossip is unencrypted.
func (c *Cluster) ServeStream(nc net.Conn, proved func()) { c.transport.accept(nc, proved) }

// Members returns a snapshot of all known members, including this one, sorted by ID. A restarted server
// appears once, with its latest ID. Members does not block. The slice is shared and must not be modified.
func (c *Cluster) Members() []Member { return *c.view.latest.Load() }

// Member returns the member with the given ID, even if a newer member has replaced it.
func (c *Cluster) Member(id string) (Member, bool) { return c.view.member(id) }

// Contacted reports whether this node has received the full member list of another member, or has no seed
// except itself. [Cluster.Changed] signals when it becomes true.
func (c *Cluster) Contacted() bool { return c.joiner.contacted.Load() }

// Changed returns a channel that is ready when Members has changed since the last receive. Only one goroutine
// may receive from it.
func (c *Cluster) Changed() <-chan struct{} { return c.view.changed }

// Join adds seeds at run time and contacts them. It returns nil if at least one other server responds. The
// addresses remain seeds even if none does.
func (c *Cluster) Join(ctx context.Context, addrs []string) error {
	if err := c.checkRunning(); err != nil {
		return err
	}
	var errs []error
	var list []string
	for _, text := range addrs {
		s, err := parseSeed(text)
		if err != nil {
			return err
		}
		found, err := s.resolve(ctx, c.joiner.seeds.resolver)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: cannot resolve it: %w", text, err))
		}
		for _, a := range found {
			list = append(list, a.String())
		}
	}
	for _, text := range addrs {
		if err := c.joiner.seeds.add(text); err != nil {
			return err
		}
	}
	defer c.joiner.wakeUp()
	slices.Sort(list)
	ok := false
	for addr, err := range c.joiner.contact(ctx, slices.Compact(list)) {
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", addr, err))
		}
		ok = ok || err == nil
	}
	if ok {
		return nil
	}
	return errors.Join(errs...)
}

// ReplaceSeeds replaces the seeds in old with those in next. It keeps other seeds, such as those added by
// [Cluster.Join], and removes no members.
func (c *Cluster) ReplaceSeeds(old, next []string) error {
	if err := c.checkRunning(); err != nil {
		return err
	}
	for _, text := range next {
		if _, err := parseSeed(text); err != nil {
			return err
		}
	}
	for _, text := range old {
		if !slices.Contains(next, text) {
			c.joiner.seeds.remove(text)
		}
	}
	for _, text := range next {
		if err := c.joiner.seeds.add(text); err != nil {
			return err
		}
	}
	c.joiner.wakeUp()
	return nil
}

// Hint adds a temporary seed: the IP address and port of a possible member that the caller has discovered
// outside gossip.
func (c *Cluster) Hint(addr string) {
	added := c.joiner.seeds.addHint(addr, time.Now().Add(hintTTL))
	if c.transport.clearForeign(addr) || added {
		c.joiner.wakeUp()
	}
}

// Forget marks a failed member as left in the whole cluster. The members stop dialing it and waiting for it,
// and later drop it from their lists. If it is still running, it rejoins.
func (c *Cluster) Forget(ctx context.Context, id string) error {
	if err := c.checkRunning(); err != nil {
		return err
	}
	m, ok := c.view.member(id)
	if !ok {
		return errNotAMember
	}
	switch {
	case m.IsLive():
		return fmt.Errorf("%s is %s", m.describe(), m.Liveness)
	case m.Liveness == Left:
		return nil
	}
	done := make(chan struct{})
	c.spawn(func(context.Context) {
		defer close(done)
		// RemoveFailedNodePrune would also remove the member from nodes that see it alive. The only possible
		// error is a broadcast timeout.
		_ = c.serf.RemoveFailedNode(id)
	})
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.ctx.Done():
		return errClosed
	}
}

// Keyring returns the keyring that manages the cluster's gossip keys.
func (c *Cluster) Keyring() *Keyring { return c.keyring }

// Close stops gossip and waits for its goroutines and for a Leave in progress. It does not notify the other
// members; call Leave first for that.
func (c *Cluster) Close() error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		<-c.ended
		return nil
	}
	c.closed = true
	c.mu.Unlock()
	if !c.hasLeft() {
		c.savePeers(time.Now(), true)
	}
	c.cancel()
	c.leaveMu.Lock()
	err := c.serf.Shutdown() // also shuts down the transport
	c.leaveMu.Unlock()
	c.wg.Wait()
	close(c.ended)
	c.eventReader.Wait()
	return err
}

func (c *Cluster) hasLeft() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.left
}

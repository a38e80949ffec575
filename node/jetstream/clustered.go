package jetstream

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/cluster"
)

const (
	// leaderTimeout limits the wait for a leader. It outlasts an election, and ends before most clients give up.
	leaderTimeout = 4 * time.Second
	// routeTimeout limits a round trip on routes with a backlog.
	routeTimeout = time.Second
)

// Mesh connects a [Service] to the other servers of its cluster.
type Mesh interface {
	// ClusterOptions returns the options that concern the node. The service adds the engine, limits and callbacks.
	ClusterOptions() cluster.Options
	// Attach passes the cluster to the node, which connects it to its peers. The service opens and closes it.
	Attach(*cluster.Cluster)
	// RoundTrip waits until a server has read all that was sent to it in an account, and this server has read all
	// that was sent to it before that. Empty names mean all accounts and all servers. It soon gives up on a
	// server that has fallen silent since an earlier call.
	RoundTrip(ctx context.Context, account, serverID string)
}

// clustered is the [mode] of a node with a cluster port. It serves the streams that it leads.
type clustered struct {
	*Service
	mesh         Mesh
	cluster      *cluster.Cluster // set by open
	system       *pubsub.Local    // sends advisories in the system account
	finishing    context.Context  // ends soon after the service stops, so that the last messages reach their leaders
	finish       context.CancelFunc
	changes      changes
	leadership   leadership
	leaderless   atomic.Pointer[map[uint32]quorumLoss] // by group; only watch replaces it
	loading      chan struct{}                         // has an element for each stream that loads its consumers
	needsRefresh sync.Map                              // the set of streams for which watch repeats refresh
}

func newClustered(s *Service, mesh Mesh) *clustered {
	c := &clustered{Service: s, mesh: mesh, loading: make(chan struct{}, max(2, runtime.GOMAXPROCS(0)/2))}
	c.finishing, c.finish = context.WithCancel(context.Background())
	context.AfterFunc(s.running, func() { time.AfterFunc(answerTimeout, c.finish) })
	c.changes.init()
	c.leadership.init()
	c.leaderless.Store(new(map[uint32]quorumLoss))
	return c
}

// Cluster returns the node's part of the cluster. It returns nil on a single node, and until the store is open.
func (s *Service) Cluster() *cluster.Cluster {
	if c, ok := s.mode.(*clustered); ok && s.isOpen.Load() {
		return c.cluster
	}
	return nil
}

func (c *clustered) open(engine streams.Options) (_ *streams.Engine, err error) {
	_, system := c.host.Accounts()
	if c.system, err = c.broker.NewLocal(pubsub.LocalOptions{Account: system}); err != nil {
		return nil, err
	}
	o := c.mesh.ClusterOptions()
	o.Engine, o.Settings, o.Quiesce = engine, c.settings(c.limits()), c.quiesce
	o.OnChange = func(account, name string) { c.changes.add(account, name) }
	if c.heir != nil {
		o.Predecessor = c.heir.Standing
	}
	c.cluster = cluster.New(o)
	c.cluster.Handle(methodStandBy, c.acceptStandBy)
	c.cluster.Handle(methodSucceed, c.acceptSucceed)
	c.cluster.Handle(methodForward, c.acceptForwarded)
	c.cluster.Handle(methodRelay, c.acceptRelayed)
	c.cluster.Handle(methodSurvey, c.answerSurvey)
	c.mesh.Attach(c.cluster)
	if err := c.cluster.Open(c.running); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c.cluster.Engine(), nil
}

func (c *clustered) close() error {
	defer c.system.Close()
	c.finish()
	return c.cluster.Close()
}

func (c *clustered) run() {
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(c.watch)
	c.followChanges()
}

func (c *clustered) settings(maxMemory, maxStorage int64, accounts map[string]api.AccountLimits) cluster.Settings {
	s := c.mesh.ClusterOptions().Settings
	s.MaxMemory, s.MaxStorage, s.Accounts = maxMemory, maxStorage, accounts
	return s
}

func (c *clustered) setLimits(maxMemory, maxStorage int64, accounts map[string]api.AccountLimits) {
	c.cluster.Configure(c.settings(maxMemory, maxStorage, accounts))
}

// timeout returns a context that also ends when the service stops.
func (c *clustered) timeout(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.running, d)
}

func (c *clustered) roundTrip(account, serverID string) {
	ctx, cancel := c.timeout(routeTimeout)
	defer cancel()
	c.mesh.RoundTrip(ctx, account, serverID)
}

func (c *clustered) awaitInterest(account string) { c.roundTrip(account, "") }

func (*clustered) queue() string { return pubsub.EntryQueue }

// syncCatalog waits until this node knows all streams that exist now.
func (c *clustered) syncCatalog() *api.Error {
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	if c.cluster.Sync(ctx) != nil {
		return api.CodeUnavailable.Err()
	}
	return nil
}

func (c *clustered) config(a *account, name string) *api.StreamConfig {
	if record := c.cluster.Lookup(a.name, name); record != nil && !record.Config.IsRestoring() {
		return record.Config
	}
	return nil
}

// configs returns the configurations of the streams that clients can see, sorted by name.
func (c *clustered) configs(account string) []*api.StreamConfig {
	return visibleConfigs(c.cluster.List(account))
}

func visibleConfigs(records []*catalog.Stream) (list []*api.StreamConfig) {
	for _, record := range records {
		if !record.Config.IsRestoring() {
			list = append(list, record.Config)
		}
	}
	return list
}

func (c *clustered) mirrors(a *account, name string) []*api.StreamConfig {
	return visibleConfigs(c.cluster.Mirrors(a.name, name))
}

// local returns this node's replica of a stream that clients can see, or nil. That of a follower is only for reading.
func (c *clustered) local(a *account, name string) *stream {
	handle := c.cluster.Stream(a.name, name)
	if handle == nil || handle.Config().IsRestoring() {
		return nil
	}
	if st := a.stream(name); st != nil && st.Stream == handle {
		return st
	}
	return &stream{Stream: handle, account: a}
}

func (c *clustered) stored(a *account) (list []*stream) {
	for _, config := range c.configs(a.name) {
		if st := c.local(a, config.Name); st != nil {
			list = append(list, st)
		}
	}
	return list
}

func (c *clustered) replicas(a *account, name string) *api.ClusterInfo {
	info := c.cluster.Info(a.name, name)
	if info != nil {
		info.Name = c.host.ClusterName() // a name that is not configured changes when servers meet
	}
	return info
}

// isListed reports whether this node's view of the catalog has the stream, and not just one with its name.
func (c *clustered) isListed(st *stream) bool {
	record := c.cluster.Lookup(st.Account(), st.Name())
	return record != nil && record.Created.Equal(st.Created())
}

func (c *clustered) storeConfig(st *stream, config *api.StreamConfig) *api.Error {
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	if _, err := c.cluster.Update(ctx, st.Account(), config); err != nil {
		return err
	}
	await(ctx, c.changes.add(st.Account(), st.Name()))
	c.awaitInterest(st.Account())
	return nil
}

func (c *clustered) start(st *stream) {
	c.refresh(st)
	st.adviseAction("CREATED", "create")
}

func (c *clustered) remove(st *stream) *api.Error {
	if !c.isListed(st) {
		return api.CodeStreamNotFound.Err()
	}
	if err := c.deleteRecord(st.Account(), st.Name()); err != nil {
		return err
	}
	c.release(st)
	c.awaitInterest(st.Account())
	return nil
}

func (c *clustered) deleteRecord(account, name string) *api.Error {
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	return c.cluster.Delete(ctx, account, name)
}

func (c *clustered) purge(account string) *api.Error {
	if err := c.syncCatalog(); err != nil {
		return err
	}
	for _, config := range c.configs(account) {
		if err := c.deleteRecord(account, config.Name); err != nil && err.Code != api.CodeStreamNotFound {
			return err
		}
	}
	return nil
}

// await reports whether the channel becomes ready before ctx ends.
func await[T any](ctx context.Context, ready <-chan T) bool {
	select {
	case <-ready:
		return true
	case <-ctx.Done():
		return false
	}
}

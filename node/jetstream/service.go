package jetstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/suspension"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/disk"
)

// Reasons that [Service.Err] gives besides failures.
var (
	ErrStarting = errors.New("the streams are starting")
	ErrStopped  = errors.New("the streams have stopped")
	// ErrOtherServer is wrapped by the reason of a host that leaves the streams to a peer.
	ErrOtherServer = errors.New("shoal and nats-server cannot store streams in the same cluster")
)

// Host is the node that runs a [Service].
type Host interface {
	// Name returns the display name of the server.
	Name() string
	// ID returns the server ID.
	ID() string
	// ClusterName returns the name of the server's cluster, or "" if it is not in one.
	ClusterName() string
	// Logger returns the server's log.
	Logger() *slog.Logger
	// Accounts returns the configured accounts and the name of the system account.
	Accounts() (list []pubsub.AccountOptions, system string)
	// AwaitTurn is called when the store is open. It returns after a first [Service.GiveWay], or when ctx ends.
	AwaitTurn(ctx context.Context)
	// Mesh returns the connection to other servers, or nil if the node has no cluster port.
	Mesh() Mesh
}

// Service serves the streams of a node. Its methods are safe for concurrent use.
type Service struct {
	broker *pubsub.Broker
	host   Host
	log    *slog.Logger
	opts   atomic.Pointer[Options]
	mode   mode

	engine      *streams.Engine // set before isOpen
	isOpen      atomic.Bool
	diskSize    atomic.Int64 // the default of MaxStorage
	started     chan struct{}
	reloads     chan chan struct{} // holds a reload that Run has not begun; Run closes the element when done
	systemJobs  chan func()        // for Run
	suspensions chan func()        // for Run
	isSuspended atomic.Bool
	heir        *suspension.Heir // nil unless Run is to continue another process
	memory      streams.Memory   // of that process
	running     context.Context  // its cause is the reason for the stop
	stop        context.CancelCauseFunc

	// Only Run changes the accounts. It replaces the map.
	accounts atomic.Pointer[map[string]*account]
	refusers map[string]*pubsub.Local // for the accounts without streams

	conflicts      conflicts
	reporter       reporter
	space          spaceLock
	requests       requestCounts
	dropped        droppedRequests
	fastBatches    slots
	restores       slots
	largeEntries   slots
	overloadLogged atomic.Int64 // number of the last interval with a log line
	ackBuffers     sync.Pool
	consumers      *consumer.Pool
}

// New returns a service that does nothing until [Service.Run].
func New(broker *pubsub.Broker, host Host, o Options) (*Service, error) {
	if err := o.Validate(host.Accounts()); err != nil {
		return nil, err
	}
	return newService(broker, host, o), nil
}

// Stopped returns a stopped service with the same options. It refers to no stream.
func (s *Service) Stopped() *Service {
	stopped := newService(s.broker, s.host, *s.options())
	stopped.Stop(ErrStopped)
	return stopped
}

func newService(broker *pubsub.Broker, host Host, o Options) *Service {
	s := &Service{
		broker:      broker,
		host:        host,
		log:         host.Logger(),
		reporter:    reporter{jobs: make(chan func())},
		started:     make(chan struct{}),
		reloads:     make(chan chan struct{}, 1),
		systemJobs:  make(chan func(), maxSystemCalls),
		suspensions: make(chan func()),
		dropped:     droppedRequests{some: make(chan struct{}, 1)},
		refusers:    make(map[string]*pubsub.Local),
	}
	s.running, s.stop = context.WithCancelCause(context.Background())
	s.opts.Store(o.withDefaults())
	s.accounts.Store(&map[string]*account{})
	s.mode = single{s}
	if mesh := host.Mesh(); mesh != nil {
		s.mode = newClustered(s, mesh)
	}
	return s
}

// Run opens the store and serves it until ctx ends, the store fails or [Service.Stop] is called. It acknowledges
// the publishes that it has taken, and closes the store. The error is nil if ctx has ended.
func (s *Service) Run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { s.Stop(ErrStopped) })()
	err := s.run()
	s.Abandon()
	s.Stop(err)
	if cause := s.Err(); cause != ErrStopped {
		return cause
	}
	if errors.Is(err, ErrStopped) { // the store was about to open
		return nil
	}
	return err
}

func (s *Service) run() (err error) {
	o := s.options()
	fs := o.FS
	if fs == nil {
		dir, err := s.openDir(o.StoreDir)
		if err != nil {
			return err
		}
		defer dir.Close()
		fs = dir
	}
	s.engine, err = s.mode.open(streams.Options{
		FS:               fs,
		Memory:           cmp.Or(s.heir, new(suspension.Heir)).Memory,
		Log:              s.log,
		Batch:            o.batchLimits(),
		IsShared:         s.isShared,
		OnRepublish:      s.republish,
		OnBatchAbandoned: s.adviseBatchAbandoned,
		OnFull:           s.adviseOutOfStorage,
		OnFailure:        s.Stop,
	})
	if err != nil {
		return err
	}
	s.diskSize.Store(math.MaxInt64)
	if free, err := fs.Free(); err == nil {
		s.diskSize.Store(max(free, free+int64(s.engine.Usage("").Storage))) // the sum may overflow
	}
	s.isOpen.Store(true)
	if s.host.AwaitTurn(s.running); s.running.Err() == nil {
		err = s.serve()
	}
	err = cmp.Or(err, s.mode.close())
	for _, a := range *s.accounts.Swap(&map[string]*account{}) {
		a.close()
	}
	return err
}

func streamsDir(storeDir string) string { return filepath.Join(storeDir, "streams") }

func (s *Service) openDir(storeDir string) (dir *disk.Dir, err error) {
	foreign := filepath.Join(storeDir, "jetstream")
	if entries, _ := os.ReadDir(foreign); len(entries) > 0 {
		s.log.Warn(foreign + " holds streams of nats-server, which shoal neither reads nor changes; copy them with shoal stream import")
	}
	ctx, cancel := context.WithTimeout(s.running, lockTimeout)
	defer cancel()
	poll(ctx, func() bool {
		dir, err = disk.Open(streamsDir(storeDir))
		return s.heir == nil || !errors.Is(err, disk.ErrLocked)
	})
	if err != nil && !errors.Is(err, disk.ErrLocked) {
		err = fmt.Errorf("%w; set --store_dir to a directory that user %d can write, or change its owner", err, os.Getuid())
	}
	return dir, err
}

// serve runs the accounts until the service stops.
func (s *Service) serve() error {
	s.consumers = consumer.NewPool(s.broker, s.log, s.Stop)
	defer s.consumers.Close()
	if s.configure(); errors.Is(s.Err(), ErrOtherServer) {
		return nil
	}
	s.log.Info("Streams are stored in "+s.options().StoreDir, "streams", s.usage().Streams)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.reporter.run(s.running.Done()) })
	background.Go(s.adviseDropped)
	background.Go(s.mode.run)
	if h := s.heir; h != nil {
		s.dropHeir()
		s.resume(h.Standing)
		s.log.Info("Streams go on after the upgrade", "pause", time.Since(h.Since).Round(100*time.Microsecond))
	}
	close(s.started)
	for s.running.Err() == nil {
		select {
		case done := <-s.reloads:
			s.configure()
			close(done)
		case job := <-s.systemJobs:
			job()
		case job := <-s.suspensions:
			job()
		case <-s.running.Done():
		}
	}
	s.refuseIn(nil, "")
	for _, a := range s.accountList() {
		a.stop()
	}
	return nil
}

// limits returns the arguments of [lifecycle.setLimits].
func (s *Service) limits() (maxMemory, maxStorage int64, accounts map[string]api.AccountLimits) {
	o := s.options()
	maxStorage = -1 // the engine notices a full disk
	if o.MaxStorage != 0 {
		maxStorage = max(o.MaxStorage, 0)
	}
	return max(o.MaxMemory, 0), maxStorage, o.accountLimits(s.host.Accounts())
}

// configure applies the options: it sets the limits, and starts and stops accounts.
func (s *Service) configure() {
	all, _ := s.host.Accounts()
	maxMemory, maxStorage, enabled := s.limits()
	s.mode.setLimits(maxMemory, maxStorage, enabled)
	isPaused := s.checkConflicts()
	for _, a := range s.accountList() {
		if _, ok := enabled[a.name]; !ok || isPaused {
			a.stop()
			s.setAccount(a.name, nil)
			a.close()
		}
	}
	if isPaused {
		s.refuseIn(nil, "")
		return
	}
	s.refuseOthers()
	for _, configured := range withGlobal(all) {
		name := configured.Name
		limits, ok := enabled[name]
		if !ok {
			continue
		}
		if a := s.account(name); a != nil {
			a.configure(&configured, limits)
		} else if err := s.startAccount(&configured, limits); err != nil {
			s.log.Error("Cannot serve the streams of an account", "account", name, "error", err)
		}
	}
	if len(enabled) == 0 {
		s.log.Warn("No account may use streams; add jetstream: enabled to an account")
	}
	for _, name := range s.engine.Accounts() {
		if _, ok := enabled[name]; !ok && s.engine.Usage(name).Streams > 0 {
			s.log.Warn("The streams of an account are kept but not served, because it has no jetstream key", "account", name)
		}
	}
}

// reloadTimeout limits the wait for a reload, which may need a disk that hangs.
const reloadTimeout = 5 * time.Second

// Reload applies options that have passed [Options.Validate] and [Options.CheckReload], and the host's current
// accounts. If the store is slow, the change completes after Reload has returned.
func (s *Service) Reload(o Options) {
	s.opts.Store(o.withDefaults())
	done := make(chan struct{})
	select {
	case s.reloads <- done:
	default:
		return // the waiting reload will see these options
	}
	select {
	case <-done:
	case <-s.running.Done():
	case <-time.After(reloadTimeout):
	}
}

// Stop makes [Service.Run] end with the given error. It does not wait.
func (s *Service) Stop(reason error) { s.stop(reason) }

// Started is closed when the service begins to serve. That never happens if it fails before.
func (s *Service) Started() <-chan struct{} { return s.started }

// Err returns the reason why streams are not served, or nil.
func (s *Service) Err() error {
	if err := context.Cause(s.running); err != nil {
		return err
	}
	select {
	case <-s.started:
		return nil
	default:
		return ErrStarting
	}
}

func (s *Service) options() *Options { return s.opts.Load() }

// Options returns the options in effect, with defaults. A MaxMemory or MaxStorage of 0 allows no such streams.
func (s *Service) Options() Options {
	o := *s.options()
	o.MaxMemory, o.MaxStorage = max(o.MaxMemory, 0), max(cmp.Or(o.MaxStorage, s.diskSize.Load()), 0)
	return o
}

func (s *Service) apiStats() api.APIStats { return s.requests.stats() }

// account returns the named account, or nil if it may not use streams.
func (s *Service) account(name string) *account { return (*s.accounts.Load())[name] }

// accountList returns the accounts that may use streams, sorted by name.
func (s *Service) accountList() []*account {
	return slices.SortedFunc(maps.Values(*s.accounts.Load()), func(a, b *account) int { return cmp.Compare(a.name, b.name) })
}

// setAccount adds an account, or removes it if a is nil.
func (s *Service) setAccount(name string, a *account) {
	accounts := maps.Clone(*s.accounts.Load())
	if accounts[name] = a; a == nil {
		delete(accounts, name)
	}
	s.accounts.Store(&accounts)
}

package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"shoal/command/console"
	"shoal/command/rollout"
	"shoal/command/systemd"
	"shoal/command/upgrade"
	"shoal/node"
	"shoal/node/balance"
	"shoal/node/certs"
	"shoal/node/config"
	"shoal/node/monitor"
	"shoal/node/system"
)

// shutdownTimeout limits the time for clients to read their pending messages at shutdown. It is short because
// operators and service managers expect a quick stop.
const shutdownTimeout = 3 * time.Second

// shutdownTimeoutWarning is logged when shutdownTimeout expires.
const shutdownTimeoutWarning = "Some clients or peers were too slow to read their pending messages"

// start runs the server until it is stopped. With -t it only validates the settings. from is the server that has
// started this process, or nil.
func start(ctx context.Context, s *settings, args []string, std console.Streams, from *upgrade.Predecessor) (err error) {
	path, ignore, test := s.configFile, s.ignoreUnsupported, s.test
	var piped string
	if from != nil {
		piped = from.Invitation
	} else if piped, err = s.pipedInvitation(std.In); err != nil {
		return err
	}
	read := func() (*settings, []config.Warning, error) {
		s, warnings, err := readSettings(path, ignore, args)
		if err == nil && piped != "" {
			s.invite = piped
		}
		return s, warnings, err
	}
	s, warnings, err := read()
	if err != nil {
		return err
	}
	if test {
		return s.check(path, warnings, std)
	}
	if from == nil && s.takeOver != "" {
		if from, err = askToTakeOver(ctx, s.takeOver); err != nil {
			return err
		}
		defer func() {
			if err != nil && from.Pending() {
				from.Refuse(err)
			}
		}()
	}
	return serve(ctx, newDaemon(read, upgrade.Secrets{Args: args, Invitation: piped}), s, warnings, std.Err, from)
}

// check validates the settings of the file at path, for -t.
func (s *settings) check(path string, warnings []config.Warning, std console.Streams) (err error) {
	if path == "" {
		return errors.New("-t: needs --config with the file to check")
	}
	for _, w := range warnings {
		fmt.Fprintf(std.Err, "shoal: %s\n", w)
	}
	if err := s.prepare(slog.New(slog.DiscardHandler)); err != nil {
		return err
	}
	if _, err := node.New(s.Node); err != nil {
		return s.withSource(err)
	}
	for _, w := range s.certificateWarnings(time.Now()) {
		fmt.Fprintf(std.Err, "shoal: %s\n", w)
	}
	_, err = fmt.Fprintf(std.Out, "shoal: configuration file %s is valid (%s)\n", path, s.Digest)
	return err
}

// prepare validates the settings, loads the files that they name and completes the node's options.
func (s *settings) prepare(log *slog.Logger) (err error) {
	if err := s.checkLog(); err != nil {
		return err
	}
	s.applyMachineLimits()
	if s.Node.Authenticator, err = s.authenticator(); err != nil {
		return err
	}
	if s.Node.Authenticator, err = s.systemUser.addTo(s.Node.Authenticator, s.Node.SystemAccount, log); err != nil {
		return err
	}
	if err := s.prepareCluster(log); err != nil {
		return s.withSource(err)
	}
	if err := s.checkListeners(); err != nil {
		return s.withSource(err)
	}
	if s.Node.TLS, err = tlsOptions(s.TLS, certs.Load); err != nil {
		return s.tlsError(err)
	}
	if s.Node.Cluster.TLS, err = tlsOptions(s.ClusterTLS, certs.LoadMutual); err != nil {
		return s.withSource(fmt.Errorf("cluster.tls: %w", err))
	}
	if err := s.prepareWebSocket(); err != nil {
		return err
	}
	if err := checkOrigins(s.HTTPOrigins); err != nil {
		return s.withSource(err)
	}
	if s.Node.AuthTimeout == 0 {
		s.Node.AuthTimeout = node.DefaultAuthTimeout
		if s.Node.TLS != nil {
			s.Node.AuthTimeout = cmp.Or(s.Node.TLS.Timeout, node.DefaultTLSTimeout) + time.Second
		}
	}
	return nil
}

// tlsOptions loads TLS files into node options. It returns nil if files is nil.
func tlsOptions(files *certs.Files, load func(certs.Files) (*certs.Source, error)) (*node.TLSOptions, error) {
	if files == nil {
		return nil, nil
	}
	source, err := load(*files)
	if err != nil {
		return nil, err
	}
	return node.NewTLSOptions(source), nil
}

// serve runs the server until it is stopped. It takes over from another process unless from is nil.
func serve(ctx context.Context, d *daemon, s *settings, warnings []config.Warning, stderr io.Writer, from *upgrade.Predecessor) (err error) {
	log, err := openLog(s, stderr)
	if err != nil {
		return err
	}
	defer log.close()
	if s.succeeds = from != nil; s.succeeds {
		log.share()
	}
	if !log.isStderr() {
		// run prints a fatal error only to standard error, so log it too.
		defer func() {
			if err != nil && !from.Pending() {
				log.Log(ctx, node.LevelFatal, err.Error())
			}
		}()
	}
	// Catch signals from here on, so that none leaves half-written files behind.
	signals := make(chan os.Signal, 8)
	// SIGQUIT keeps Go's default behavior, a goroutine dump.
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2)
	defer signal.Stop(signals)
	// By default, a Go program dies when it logs to a closed pipe.
	signal.Ignore(syscall.SIGPIPE)

	for _, w := range warnings {
		log.Warn(w.String())
	}
	d.signals, d.log, d.notifier = signals, log, systemd.NewNotifier(log.Logger)
	process := upgrade.NewProcess(from, d.notifier, log.Logger)
	defer func() { process.Close(err) }()
	d.process = process
	if err := d.build(s, from); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if err := d.run(ctx, stop, from); !d.isReplaced() {
		return err
	}
	// Nothing here refers to the daemon any more, so that its memory is freed when the relay ends.
	return process.Retire(signals, d.relay)
}

func newDaemon(read readFunc, secrets upgrade.Secrets) *daemon {
	return &daemon{
		serverState:   &serverState{},
		leaveRequests: make(chan bool, 1),
		reloads:       make(chan chan<- reloadResult),
		upgrades:      make(chan upgradeJob),
		replaced:      make(chan struct{}),
		read:          read,
		secrets:       secrets,
		endpoints:     &endpoints{},
		stopSampling:  func() {},
	}
}

// build makes the node and the services around it. It opens no port.
func (d *daemon) build(s *settings, from *upgrade.Predecessor) error {
	log := d.log
	if err := s.prepare(log.Logger); err != nil {
		return err
	}
	if from != nil {
		s.Node.Predecessor = &from.Identity
		if len(from.GossipKeys) > 0 && s.GossipKeyFile == "" {
			d.savedKeys.Store(&from.GossipKeys)
		}
	}
	d.attach(s)
	d.setSettings(s)
	n, err := node.New(s.Node)
	if err != nil {
		return s.withSource(err)
	}
	d.node = n
	d.monitor = monitor.New(d.serverState)
	d.balancer = balance.New(n, func() bool { return !d.settings().NoBalance })
	d.monitor.WatchBalancer(d.balancer)
	d.control = d.newControl()
	d.system = system.New(n, d.monitor, func(ctx context.Context) error {
		_, err := d.requestReload(ctx)
		return err
	}, log.Logger)

	d.rollout = rollout.Serve(n, d, log.Logger)
	d.system.Handle(rollout.SystemRequest, d.rollout.HandleSystem)
	d.balancer.Hold = d.rollout.Reserved // a rollout takes clients that leave for a failure
	return nil
}

// open opens the ports, starts the node and announces the server. stopped reports that the node was started but must
// shut down. stop cancels ctx.
func (d *daemon) open(ctx context.Context, stop context.CancelFunc) (stopped bool, err error) {
	s, log := d.settings(), d.log.Logger
	if err := openStateDir(s.Node.Cluster.StateDir); err != nil {
		return false, err
	}
	x, err := openEndpoints(s, d.node)
	if err != nil {
		return false, err
	}
	d.endpoints = x
	x.serve(&endpoints{}, d.serverState, log)
	d.notifier.Starting(s.Node.Cluster.ReadyTimeout)
	if stopped, err = d.start(ctx, stop); err != nil {
		return false, s.withSource(startError(err, &s.Node))
	}
	if err := d.node.Err(); err != nil {
		return false, s.withSource(err)
	}
	if stopped {
		return true, nil
	}
	d.stopSampling = d.monitor.StartSampling()
	s.limitRuntime(log)
	d.phase.Store(phaseServing)
	if err = d.publishAdmin(); err == nil {
		err = d.announce()
	}
	if err == nil {
		d.notifier.Ready()
	}
	return err != nil, err
}

// run serves until the server has stopped or another process has taken over.
func (d *daemon) run(ctx context.Context, stop context.CancelFunc, from *upgrade.Predecessor) (err error) {
	n, log := d.node, d.log
	defer d.rollout.Close()
	defer func() {
		if !d.isReplaced() {
			d.stopSampling()
			d.endpoints.close()
		}
	}()
	stopped := false
	if from != nil {
		err = d.takeOver(ctx, from)
	} else {
		stopped, err = d.open(ctx, stop)
	}
	if !stopped {
		if err != nil {
			return err
		}
		d.stopWatchdog = d.notifier.Watch(n.Alive)
		defer d.stopWatchdog()
		d.stopBalancer = d.balancer.Start()
		defer d.stopBalancer()
		if d.loop(); d.isReplaced() {
			return nil
		}
	}

	log.Info("Initiating Shutdown...")
	d.phase.Store(phaseStopping)
	d.notifier.Stopping("Shutting down", shutdownTimeout)
	d.stopNode(ctx)
	d.leaving.Wait() // let the lame duck goroutine log its result
	log.Info("Server Exiting..")
	if err == nil && n.Err() != nil {
		err = d.settings().withSource(n.Err()) // the node has stopped by itself
	}
	return err
}

// stopNode closes all connections, even if ctx has ended.
func (d *daemon) stopNode(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if d.node.Shutdown(ctx) != nil {
		d.log.Warn(shutdownTimeoutWarning)
	}
}

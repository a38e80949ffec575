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
	"shoal/command/systemd"
	"shoal/node"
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

// start runs the server until it is stopped. With -t it only validates the settings.
func start(ctx context.Context, s *settings, args []string, std console.Streams) error {
	path, ignore, test := s.configFile, s.ignoreUnsupported, s.test
	piped, err := s.pipedInvitation(std.In)
	if err != nil {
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
	if !test {
		return serve(ctx, s, warnings, read, std.Err)
	}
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

// serve runs the server until it is stopped. A reload calls read for the new settings.
func serve(ctx context.Context, s *settings, warnings []config.Warning, read readFunc, stderr io.Writer) (err error) {
	log, err := openLog(s, stderr)
	if err != nil {
		return err
	}
	defer log.close()
	if !log.isStderr() {
		// run prints a fatal error only to standard error, so log it too.
		defer func() {
			if err != nil {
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
	s.Node.Logger = log.Logger
	if err := s.prepare(log.Logger); err != nil {
		return err
	}
	d := &daemon{
		serverState:   &serverState{},
		signals:       signals,
		leaveRequests: make(chan bool, 1),
		reloads:       make(chan chan<- reloadResult),
		read:          read,
		log:           log,
		notifier:      systemd.NewNotifier(log.Logger),
	}
	d.setSettings(s)
	s.Node.Leave, s.Node.Cluster.KeepGossipKeys = d.requestLeave, d.saveKeys
	n, err := node.New(s.Node)
	if err != nil {
		return s.withSource(err)
	}
	d.node = n
	d.monitor = monitor.New(d.serverState)
	system.New(n, d.monitor, func(ctx context.Context) error {
		_, err := d.requestReload(ctx)
		return err
	}, log.Logger)

	if err := openStateDir(s.Node.Cluster.StateDir); err != nil {
		return err
	}
	x, err := openEndpoints(s, n)
	if err != nil {
		return err
	}
	d.endpoints = x
	defer func() { d.endpoints.close() }()

	x.serve(&endpoints{}, d.serverState, log.Logger)
	nodeCtx, stop := context.WithCancel(ctx)
	defer stop()
	d.notifier.Starting(s.Node.Cluster.ReadyTimeout)
	stopped, err := d.start(nodeCtx, stop)
	if err != nil {
		return s.withSource(startError(err, &s.Node))
	}
	if err := n.Err(); err != nil {
		return s.withSource(err)
	}
	defer d.monitor.StartSampling()()
	if !stopped {
		s.limitRuntime(log.Logger)
		d.phase.Store(phaseServing)
		if err = d.announce(); err == nil {
			d.notifier.Ready()
			defer d.notifier.Watch(n.Alive)()
			d.loop()
		}
	}

	log.Info("Initiating Shutdown...")
	d.phase.Store(phaseStopping)
	d.notifier.Stopping("Shutting down", shutdownTimeout)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if n.Shutdown(ctx) != nil {
		log.Warn(shutdownTimeoutWarning)
	}
	d.leaving.Wait() // let the lame duck goroutine log its result
	log.Info("Server Exiting..")
	if err == nil && n.Err() != nil {
		err = d.settings().withSource(n.Err()) // the node has stopped by itself
	}
	return err
}

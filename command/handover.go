package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"

	"shoal/command/console"
	"shoal/command/upgrade"
	"shoal/node"
	"shoal/node/handover"
)

// errReplaced is returned for a command that reaches the old process at the end of an upgrade.
var errReplaced = errors.New("a new process has just taken over, try again")

// Status implements [upgrade.Upgrader].
func (d *daemon) Status(file string) upgrade.Status { return d.process.Status(file) }

// Upgrade implements [upgrade.Upgrader].
func (d *daemon) Upgrade(ctx context.Context, req upgrade.Request) (upgrade.Result, error) {
	return d.requestUpgrade(ctx, func(ctx context.Context) (upgrade.Result, error) {
		if req.IfNeeded && !req.Check {
			if r, ok := d.reloadInstead(req.File); ok {
				return r, nil
			}
		}
		return d.handOver(ctx, req, func() (*upgrade.Successor, error) { return d.process.Start(req.File) })
	})
}

// yield hands the server over to a process that was started with --take_over.
func (d *daemon) yield(ctx context.Context, nc *net.UnixConn) error {
	conn := handover.NewConn(nc)
	defer conn.Close()
	_, err := d.requestUpgrade(ctx, func(ctx context.Context) (upgrade.Result, error) {
		return d.handOver(ctx, upgrade.Request{}, func() (*upgrade.Successor, error) { return d.process.Accept(conn), nil })
	})
	if err != nil {
		conn.Refuse(err)
	}
	return err
}

// upgradeJob is an attempt to upgrade. The main loop waits for it, so it may use the loop's fields.
type upgradeJob struct {
	run, cancel func()
}

// requestUpgrade asks the main loop to call attempt, and records the outcome.
func (d *daemon) requestUpgrade(ctx context.Context, attempt func(context.Context) (upgrade.Result, error)) (r upgrade.Result, err error) {
	if err := d.process.Begin(); err != nil {
		return r, err
	}
	defer func() { d.process.End(r, err) }()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	run := func() {
		defer close(done)
		if r, err = attempt(ctx); err != nil && !d.isReplaced() {
			err = fmt.Errorf("%w; the server runs as before", err)
		}
	}
	select {
	case d.upgrades <- upgradeJob{run, cancel}:
		<-done
		return r, err
	case <-d.replaced:
		return r, errReplaced
	case <-d.node.Done():
		return r, errors.New("the server is shutting down")
	case <-ctx.Done():
		return r, errors.New("the server is busy, try again")
	}
}

// runUpgrade runs job and reports whether the main loop goes on. Signals wait for the outcome, and then go to the
// process that serves. Those that stop the server also cancel the job.
func (d *daemon) runUpgrade(job upgradeJob) (keepRunning bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		job.run()
	}()
	var held []os.Signal
	for running := true; running; {
		select {
		case <-done:
			running = false
		case sig := <-d.signals:
			if held = append(held, sig); sig != syscall.SIGHUP && sig != syscall.SIGUSR1 {
				job.cancel()
			}
		}
	}
	if !d.isReplaced() {
		for _, sig := range held {
			if !d.handleSignal(sig) {
				return false
			}
		}
		return true
	}
	select {
	case now := <-d.leaveRequests:
		held = append(held, map[bool]os.Signal{true: syscall.SIGINT, false: syscall.SIGUSR2}[now])
	default:
	}
	for _, sig := range held {
		if !d.process.Forward(sig) {
			_ = syscall.Kill(os.Getpid(), sig.(syscall.Signal)) // it applies to the relay
		}
	}
	return false
}

// isReplaced reports whether another process has taken over.
func (d *daemon) isReplaced() bool {
	select {
	case <-d.replaced:
		return true
	default:
		return false
	}
}

// reloadInstead reloads the settings if file holds the running program. It reports whether that was enough.
func (d *daemon) reloadInstead(file string) (r upgrade.Result, ok bool) {
	s := d.process.Status(file)
	if s.Digest == "" || s.Digest != s.FileDigest {
		return r, false
	}
	changes, err := d.tryReload()
	if err != nil {
		d.log.Info("Trying an upgrade, because a reload cannot apply the settings: " + console.OneLine(err.Error()))
		return r, false
	}
	d.logReload(changes)
	r = upgrade.Result{Action: upgrade.Reloaded, Server: d.node.Name(), From: s.Version, To: s.Version, File: s.Path, PID: s.PID}
	for _, c := range changes {
		r.Changes = append(r.Changes, c.String())
	}
	return r, true
}

// handOver hands the server over to the process that start returns.
func (d *daemon) handOver(ctx context.Context, req upgrade.Request, start func() (*upgrade.Successor, error)) (r upgrade.Result, err error) {
	release, err := d.node.ClaimUpgrade()
	if err != nil {
		return r, err
	}
	defer release()
	d.balancer.AwaitMoves()
	next, err := start()
	if err != nil {
		return r, err
	}
	secrets, keys := d.secrets, d.savedKeys.Load()
	if keys != nil {
		secrets.GossipKeys = *keys
	}
	if err := next.Prepare(ctx, secrets, upgrade.Offer{Identity: d.node.Identity(), Listeners: d.endpoints.offer()}); err != nil {
		return r, next.Abort(err)
	}
	r = upgrade.Result{Server: d.node.Name(), From: node.Version, To: next.Version, File: next.File, PID: os.Getpid()}
	if req.Check {
		r.Action = upgrade.Checked
		return r, next.Abort(nil)
	}
	if d.savedKeys.Load() != keys {
		return r, next.Abort(errors.New("the gossip keys have just changed, try again"))
	}
	d.log.Info("Handing over to a new process", "pid", next.PID, "version", next.Version, "file", next.File)
	if err := next.Proceed(upgrade.Figures{Sequence: d.system.Sequence()}); err != nil {
		return r, next.Abort(err)
	}
	var committing sync.WaitGroup // runs beside the node, whose relays must not wait
	options := node.HandOverOptions{Committed: func() { committing.Go(func() { d.commit(next) }) }}
	if !req.NoRelay {
		options.RelayTime = next.RelayTime
	}
	d.monitor.SetHandingOver(true)
	got, err := d.node.HandOver(ctx, next.Conn, options)
	committing.Wait()
	if !d.isReplaced() {
		d.monitor.SetHandingOver(false)
		return r, next.Abort(err)
	}
	r.Action, r.PID, r.RelayTime = upgrade.Upgraded, next.PID, options.RelayTime
	r.Pause, r.Clients, r.Routes, r.Relayed = got.Pause, got.Clients, got.Routes, got.Relayed
	err = errors.Join(err, next.Finish(r, upgrade.Figures{
		Monitor: d.monitor.Memory(), Logins: d.control.Logins(), Balance: d.balancer.State(), Sequence: d.system.Sequence(),
	}))
	if next.PID != os.Getpid() { // two containers can have the same PID, and then the same files
		d.endpoints.removeFiles()
	}
	if err == nil {
		d.log.Info(r.String())
	}
	return r, err
}

// commit ends everything that only the serving process may do.
func (d *daemon) commit(next *upgrade.Successor) {
	close(d.replaced)
	d.endpoints.stopAccepting()
	d.log.share()
	d.stopWatchdog()
	next.Commit()
	d.stopSampling()
	d.stopBalancer()
}

// relay finishes the HTTP requests that are under way, and waits until the node has no connection left to relay. It
// closes all connections when ctx ends.
func (d *daemon) relay(ctx context.Context) {
	d.endpoints.finish(ctx)
	select {
	case <-d.node.Done():
	case <-ctx.Done():
	}
	d.stopNode(ctx)
	d.log.Info("The old process has no connections left")
}

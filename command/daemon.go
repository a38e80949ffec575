package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"shoal/command/admin"
	"shoal/command/rollout"
	"shoal/command/systemd"
	"shoal/command/upgrade"
	"shoal/node"
	"shoal/node/balance"
	"shoal/node/system"
)

// daemon is a running server. Its main loop handles signals, reloads, upgrades and leave requests.
type daemon struct {
	*serverState
	signals       <-chan os.Signal
	leaveRequests chan bool // true means stop immediately
	reloads       chan chan<- reloadResult
	read          readFunc
	endpoints     *endpoints
	savedKeys     atomic.Pointer[[][]byte] // gossip keys changed at run time, or nil
	log           *serverLog
	notifier      *systemd.Notifier
	balancer      *balance.Balancer
	stopBalancer  func()
	rollout       *rollout.Service
	leaving       sync.WaitGroup // the lame duck goroutine
	logFails      bool           // result of the last checkLog
	system        *system.Service

	process  *upgrade.Process
	secrets  upgrade.Secrets
	upgrades chan upgradeJob
	replaced chan struct{} // closed when another process has taken over

	stopSampling, stopWatchdog func()
}

// start starts the node, which runs until ctx ends. A clustered node first waits for its peers. If a signal
// interrupts the wait, start calls stop to cancel ctx and returns true.
func (d *daemon) start(ctx context.Context, stop context.CancelFunc) (stopped bool, err error) {
	started := make(chan error, 1)
	go func() { started <- d.node.Start(ctx) }()
	for {
		select {
		case err := <-started:
			if stopped {
				return true, nil
			}
			return false, err
		case sig := <-d.signals:
			// There are no clients yet, so the lame duck signal stops the server immediately.
			if !d.handleSignal(sig) || sig == syscall.SIGUSR2 {
				stopped = true
				stop()
			}
		}
	}
}

// loop handles events until a signal or a command stops the server, the node stops by itself, or another
// process takes over.
func (d *daemon) loop() {
	tick, memoryTick := time.NewTicker(logCheckInterval), time.NewTicker(memoryCheckInterval)
	defer tick.Stop()
	defer memoryTick.Stop()
	for {
		select {
		case <-tick.C:
			d.checkLog()
		case <-memoryTick.C:
			d.checkMemory()
		case <-d.node.Done():
			return
		case now := <-d.leaveRequests:
			if now {
				return
			}
			d.leave()
		case job := <-d.upgrades:
			if !d.runUpgrade(job) {
				return
			}
		case <-d.process.Abandoned():
			d.log.Warn("The first process of this server was killed, so the server stops")
			return
		case done := <-d.reloads:
			d.notifier.Reload(func() { done <- d.reload() })
		case sig := <-d.signals:
			if !d.handleSignal(sig) {
				return
			}
		}
	}
}

// publishAdmin starts serving the admin socket.
func (d *daemon) publishAdmin() error {
	if d.endpoints.admin == nil {
		return nil
	}
	server := &admin.Server{
		Node:           d.node,
		Log:            d.log.Logger,
		ClusterOptions: func() *node.ClusterOptions { return &d.settings().Node.Cluster },
		Clusterz:       d.Clusterz,
		Balancer:       d.balancer,
		Healthz:        d.monitor.Healthz,
		Leave:          d.requestLeave,
		Reload:         d.requestReload,
		GossipKeys:     d.gossipKeys,
		Upgrader:       d,
		Yield:          d.yield,
	}
	return d.endpoints.admin.Publish(portOf(d.node.Addr()), server)
}

// announce writes the pid and ports files.
func (d *daemon) announce() error {
	return d.endpoints.announce(&endpoints{}, d.serverState, d.log.Logger)
}

// requestLeave asks the main loop to enter lame duck mode, or to stop if now is set. It reports whether the
// request was accepted.
func (d *daemon) requestLeave(now bool) bool {
	if d.isReplaced() || !now && !d.phase.CompareAndSwap(phaseServing, phaseLeaving) {
		return false
	}
	select {
	case d.leaveRequests <- now:
		return true
	default:
		return false
	}
}

// handleSignal handles sig and reports whether the server keeps running.
func (d *daemon) handleSignal(sig os.Signal) (keepRunning bool) {
	d.log.Info(fmt.Sprintf("Trapped %q signal", sig))
	leaving := d.phase.Load() == phaseLeaving
	switch sig {
	case syscall.SIGUSR1:
		d.log.reopen()
	case syscall.SIGHUP:
		if d.phase.Load() == phaseStarting {
			d.log.Warn("Ignored the signal: the server is starting, and has just read its settings")
			break
		}
		d.notifier.Reload(func() { d.reload() })
	case syscall.SIGUSR2:
		if leaving {
			d.log.Info("Ignored the signal: the server is already in lame duck mode")
		} else if d.phase.CompareAndSwap(phaseServing, phaseLeaving) {
			d.leave()
		}
	case syscall.SIGTERM:
		// Service managers send SIGTERM right after the lame duck signal.
		if leaving {
			d.log.Info("Ignored the signal: lame duck mode will stop the server; an interrupt stops it immediately")
		}
		return leaving
	default:
		return false
	}
	return true
}

// leave starts lame duck mode, which eventually stops the node.
func (d *daemon) leave() {
	within := d.settings().Node.LameDuckDuration + shutdownTimeout
	d.notifier.Stopping("Sending clients to other servers", within)
	d.leaving.Go(func() { // ends with the node
		ctx, cancel := context.WithTimeout(context.Background(), within)
		defer cancel()
		switch err := d.node.LameDuck(ctx); {
		case errors.Is(err, context.DeadlineExceeded):
			d.log.Warn(shutdownTimeoutWarning)
		case err != nil:
			d.log.Error("Lame duck mode failed", "err", err)
		}
	})
}

package upgrade

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"
)

// exitGrace is how long the waiter lets relays write their last bytes after the server has exited.
const exitGrace = 3 * time.Second

// releaseDelay is the time from an upgrade until the old process collects its garbage. The new process needs the
// processors first.
const releaseDelay = time.Second

// ExitStatus is an error that another process has reported. This process only exits with the status.
type ExitStatus int

func (s ExitStatus) Error() string { return fmt.Sprintf("the server exited with status %d", int(s)) }

// Forward sends a signal to the successor. It reports false if this process has not started one.
func (p *Process) Forward(sig os.Signal) bool {
	if p.successor == 0 {
		return false
	}
	_ = syscall.Kill(p.successor, sig.(syscall.Signal)) // it may have exited
	return true
}

// Retire is the life of a process after it has handed over. It calls relay, which returns when it has no work left or
// when its context ends.
//
// The first process of a server also stays as the waiter, unless systemd follows the change of PID. Shells, container
// runtimes and most supervisors take the exit of that process for the end of the server.
func (p *Process) Retire(signals chan os.Signal, relay func(context.Context)) error {
	if p.successor == 0 { // the service manager still watches this process
		defer p.notifier.Watch(func(context.Context) error { return nil })()
	}
	ctx, cut := context.WithCancel(context.Background())
	release := time.AfterFunc(releaseDelay, releaseMemory)
	defer release.Stop()
	relayed := make(chan struct{})
	go func() {
		defer close(relayed)
		relay(ctx)
		release.Reset(releaseDelay)
	}()
	defer func() {
		cut()
		<-relayed
	}()
	children := make(chan os.Signal, 1)
	signal.Notify(children, syscall.SIGCHLD)
	defer signal.Stop(children)
	if p.waiterEnd != nil {
		signal.Notify(signals, syscall.SIGQUIT)
		return p.wait(signals, children, relayed)
	}
	for {
		reap(func(pid, status int) { p.lifeline.send(eventExited, pid, status) })
		select {
		case <-children:
		case <-relayed:
			return nil
		case <-p.Abandoned():
			return nil
		case sig := <-signals:
			if p.stopsRelay(sig) {
				return nil
			}
		}
	}
}

// stopsRelay logs a signal to a process that only relays, and reports whether the process must exit.
func (p *Process) stopsRelay(sig os.Signal) bool {
	if sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGQUIT {
		p.log.Info(fmt.Sprintf("Trapped %q signal, closing the connections that this process relays", sig))
		return true
	}
	p.log.Info(fmt.Sprintf("Ignored %q signal: this process only relays connections for the server", sig))
	return false
}

// wait forwards signals to the process that serves, until all other processes have exited.
func (p *Process) wait(signals, children <-chan os.Signal, relayed <-chan struct{}) error {
	p.log.Info("This process stays to pass signals on to the server, and exits with it")
	events, stop := readEvents(p.waiterEnd)
	defer stop()
	// statuses holds recent exits by PID. A process can be reaped before the event that names it is read.
	statuses := make(map[int]int)
	var grace <-chan time.Time
	for expired := false; ; {
		reap(func(pid, status int) { statuses[pid] = status })
		status, exited := statuses[p.successor]
		switch alone := events == nil && relayed == nil; {
		case p.successor == 0:
			if alone {
				return nil
			}
		case exited && (alone || expired):
			if status == 0 {
				return nil
			}
			return ExitStatus(status)
		case expired:
			return ExitStatus(1) // another parent has reaped the server
		case grace == nil && (exited || events == nil):
			grace = time.After(exitGrace)
		}
		select {
		case <-children:
		case <-grace:
			expired = true
		case <-relayed:
			relayed = nil
		case sig := <-signals:
			if !exited && !p.Forward(sig) && p.stopsRelay(sig) {
				return nil
			}
		case e, ok := <-events:
			switch pid := int(e.PID); {
			case !ok:
				events = nil
			case e.Kind == eventExited:
				statuses[pid] = max(statuses[pid], int(e.Status)) // a process can crash after its own report
			case e.Kind == eventServes && pid >= 0:
				p.successor, grace = pid, nil
				if syscall.Kill(pid, 0) == nil {
					clear(statuses) // an earlier process may have had this PID
				}
			}
		}
	}
}

// reap collects all children that have exited. As in a shell, the status after a signal is 128 plus its number.
func reap(exited func(pid, status int)) {
	for {
		var status syscall.WaitStatus
		switch pid, _ := syscall.Wait4(-1, &status, syscall.WNOHANG, nil); {
		case pid <= 0:
			return
		case status.Signaled():
			exited(pid, 128+int(status.Signal()))
		default:
			exited(pid, status.ExitStatus())
		}
	}
}

// releaseMemory returns unused memory to the system.
func releaseMemory() {
	runtime.GC() // pools keep their content for one collection
	debug.FreeOSMemory()
}

package upgrade

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"

	"shoal/command/console"
	"shoal/command/systemd"
	"shoal/node"
)

// Process is this process in the line of processes that serve as one server. Begin, End and Status are safe for
// concurrent use. The other methods belong to the server's main loop.
type Process struct {
	log      *slog.Logger
	notifier *systemd.Notifier
	args     []string // for a successor; secrets are blanked
	program  *os.File // the running program, even after its file is replaced; nil if it is unreadable
	digest   func() string
	digests  digestCache

	lifeline  *lifeline     // to the waiter; nil without one
	waiterEnd *net.UnixConn // the other end of the lifeline, if this process is the waiter
	successor int           // PID of the process that this one has started and handed over to, or 0

	mu     sync.Mutex // guards status
	status Status
}

// NewProcess describes this process. from is nil unless it is about to take over.
func NewProcess(from *Predecessor, notifier *systemd.Notifier, log *slog.Logger) *Process {
	executable, _ := os.Executable()
	p := &Process{log: log, notifier: notifier, args: os.Args[1:]}
	if FirstProgram(os.Args) == "" {
		p.args = append([]string{successorFlag + filepath.Base(executable)}, p.args...)
	}
	p.program, _ = os.Open(executable)
	p.digest = sync.OnceValue(func() string { return digest(p.program) })
	p.status = Status{Version: node.Version, PID: os.Getpid(), Path: programPath(os.Args[0], executable)}
	if from != nil {
		p.status.Path, p.status.Upgrading = cmp.Or(from.Path, p.status.Path), true
		if from.lifeline != nil {
			p.lifeline = watchLifeline(from.lifeline)
		}
	}
	return p
}

// Close tells the waiter that this process is about to exit, and whether it has failed.
func (p *Process) Close(err error) {
	status := 0
	if err != nil {
		status = 1
	}
	p.lifeline.send(eventExited, os.Getpid(), status)
	p.lifeline.close()
	p.program.Close()
}

// Abandoned is closed when the waiter has been killed. The server must then stop, because its supervisor takes it
// for dead.
func (p *Process) Abandoned() <-chan struct{} {
	if p.lifeline == nil {
		return nil
	}
	return p.lifeline.broken
}

// Status implements part of [Upgrader].
func (p *Process) Status(file string) Status {
	s := p.snapshot()
	s.Path, s.Digest = cmp.Or(file, s.Path), p.digest()
	if err := checkProgram(s.Path); err != nil {
		s.Obstacle = err.Error()
	} else {
		s.FileDigest = p.digests.of(s.Path)
	}
	return s
}

func (p *Process) snapshot() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.status
}

// Begin records the start of an attempt to upgrade. It fails during another one.
func (p *Process) Begin() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.status.Upgrading {
		return errors.New("another upgrade of this server is under way, try again when it has ended")
	}
	p.status.Upgrading = true
	return nil
}

// End records the outcome of the attempt.
func (p *Process) End(r Result, err error) { p.record(p.snapshot().Attempts+1, r, err) }

func (p *Process) record(attempts int, r Result, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.status
	s.Upgrading, s.Attempts, s.Last, s.LastError = false, attempts, &r, ""
	if err != nil {
		s.Last, s.LastError = nil, console.OneLine(err.Error())
	} else if r.Action == Reloaded {
		s.Path = r.File
	}
}

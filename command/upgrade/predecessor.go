package upgrade

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"shoal/node"
	"shoal/node/handover"
)

// Predecessor is the old process, as the new process sees it.
type Predecessor struct {
	Conn *handover.Conn
	Secrets
	Offer

	lifeline *net.UnixConn
	name     string // of this process before the upgrade
	replaced bool
}

// Inherit returns the server that has started this process, or nil if args show that none has.
func Inherit(args []string) (*Predecessor, error) {
	if FirstProgram(args) == "" {
		return nil, nil
	}
	if _, err := unix.Getpeername(connFD); err != nil {
		return nil, fmt.Errorf("%s: only shoal upgrade sets this flag, leave it out", args[1])
	}
	file := os.NewFile(connFD, "predecessor")
	defer file.Close()
	conn, err := handover.UnixConn(file)
	if err == nil {
		err = errors.Join(unix.Dup2(stdoutFD, unix.Stdout), unix.Dup2(stderrFD, unix.Stderr), unix.Close(stdoutFD), unix.Close(stderrFD))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use the descriptors of the old process: %w", err)
	}
	return Greet(conn)
}

// Greet introduces this process to the server at the other end of conn, and receives its offer.
func Greet(conn *net.UnixConn) (*Predecessor, error) {
	p := &Predecessor{Conn: handover.NewConn(conn), name: nameOf("self")}
	setName(roleNext)
	if err := p.greet(); err != nil {
		p.Refuse(err)
		return nil, fmt.Errorf("the running server does not hand over: %w", err)
	}
	return p, nil
}

func (p *Predecessor) greet() error {
	p.Conn.SetDeadline(time.Now().Add(readyTimeout))
	executable, _ := os.Executable()
	if err := p.Conn.Send(kindHello, &hello{node.Version, os.Getpid(), executable}); err != nil {
		return err
	}
	if _, err := p.Conn.Receive(kindSecrets, &p.Secrets); err != nil {
		return err
	}
	files, err := p.Conn.Receive(kindOffer, &p.Offer)
	if err != nil {
		return err
	}
	defer handover.CloseFiles(files)
	if n := len(p.Listeners); len(files) < n || p.Lifeline && len(files) == n {
		return errors.New("sockets are missing from the offer")
	}
	for i := range p.Listeners {
		if p.Listeners[i].Socket, err = net.FileListener(files[i]); err != nil {
			return err
		}
	}
	if p.Lifeline {
		p.lifeline, err = handover.UnixConn(files[len(p.Listeners)])
	}
	return err
}

// Take removes the first listener that matches from the offer, and returns it.
func (p *Predecessor) Take(matches func(Listener) bool) (l Listener, ok bool) {
	i := slices.IndexFunc(p.Listeners, matches)
	if i < 0 {
		return l, false
	}
	l = p.Listeners[i]
	p.Listeners = slices.Delete(p.Listeners, i, i+1)
	return l, true
}

// Pending reports whether there is a predecessor that still serves. p may be nil.
func (p *Predecessor) Pending() bool { return p != nil && !p.replaced }

// Refuse tells the predecessor why this process cannot take over.
func (p *Predecessor) Refuse(err error) {
	p.Conn.Refuse(err)
	p.Conn.Close()
}

// Ready closes the listeners that were not taken, reports that the settings are valid, and waits for the handover
// of the node to begin.
func (p *Predecessor) Ready(relayTime time.Duration) (f Figures, err error) {
	for _, l := range p.Listeners {
		l.Socket.Close()
	}
	defer p.Conn.SetDeadline(time.Time{})
	if err = p.Conn.Send(kindReady, &ready{relayTime}); err == nil {
		_, err = p.Conn.Receive(kindProceed, &f)
	}
	return f, err
}

// Succeed records that the node has taken over, and waits for the final figures. By then, the predecessor has
// closed its listeners. This process must serve even after an error.
func (p *Process) Succeed(from *Predecessor) (Figures, error) {
	from.replaced = true
	setName(from.name)
	from.Conn.SetDeadline(time.Now().Add(finishTimeout))
	var s summary
	_, err := from.Conn.Receive(kindSummary, &s)
	p.record(s.Attempts, s.Result, err)
	return s.Figures, err
}

// Serving tells the predecessor that this process has announced itself.
func (p *Predecessor) Serving() {
	_ = p.Conn.Send(kindServing, nil) // the predecessor reports a failure
	p.Conn.Close()
}

package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"shoal/node"
	"shoal/node/handover"
)

// Successor is the new process, as the old process sees it. It ends either with Abort, or with Commit and Finish.
type Successor struct {
	Conn *handover.Conn
	// The fields below are set by Prepare.
	File, Version string
	PID           int
	RelayTime     time.Duration // from its settings

	process *Process
	child   *child // nil if a supervisor has started it
	managed bool   // it becomes the main process of a systemd service
	timeout time.Duration
	ready   bool
	// The ends of a new lifeline, if this process is to become the waiter.
	waiterEnd, serverEnd *net.UnixConn
}

// Start starts the program in file, or the server's own file if that is empty.
func (p *Process) Start(file string) (*Successor, error) {
	s := &Successor{File: cmp.Or(file, p.snapshot().Path), process: p, timeout: readyTimeout}
	var sys *syscall.SysProcAttr
	if s.managed = p.lifeline == nil && p.notifier.IsMain(); s.managed {
		// systemd neither waits for a main process that is not its child, nor learns its exit status.
		sys = asSibling()
	}
	child, conn, err := startChild(s.File, p.args, p.notifier.SuccessorEnv(), sys)
	if err != nil {
		return nil, err
	}
	s.child, s.Conn = child, handover.NewConn(conn)
	return s, nil
}

// Accept returns the successor at the other end of conn, which a supervisor has started.
func (p *Process) Accept(conn *handover.Conn) *Successor {
	return &Successor{Conn: conn, File: "the new process", process: p, timeout: readyTimeout}
}

// Prepare waits until the successor has checked its settings.
func (s *Successor) Prepare(ctx context.Context, secrets Secrets, offer Offer) (err error) {
	s.Conn.SetDeadline(time.Now().Add(s.timeout))
	stop := context.AfterFunc(ctx, func() { s.Conn.Close() })
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
	}()
	var h hello
	if _, err := s.Conn.Receive(kindHello, &h); err != nil {
		return err
	}
	s.Version, s.PID = h.Version, h.PID
	var sockets []syscall.Conn
	for _, l := range offer.Listeners {
		sockets = append(sockets, l.Socket.(syscall.Conn))
	}
	switch {
	case s.child == nil:
		s.File, secrets = h.File, Secrets{GossipKeys: secrets.GossipKeys} // it has its own arguments
	case h.PID != s.child.Pid:
		return errors.New("it runs shoal in a further process, but a script must use exec")
	case s.managed:
	case s.process.lifeline != nil:
		sockets = append(sockets, s.process.lifeline.conn)
	default:
		if s.waiterEnd, s.serverEnd, err = handover.Pair(); err != nil {
			return err
		}
		sockets = append(sockets, s.serverEnd)
	}
	if s.child != nil {
		offer.Path, offer.Lifeline = s.File, !s.managed
	}
	if err := s.Conn.Send(kindSecrets, &secrets); err != nil {
		return err
	}
	if err := s.Conn.Send(kindOffer, &offer, sockets...); err != nil {
		return err
	}
	var r ready
	_, err = s.Conn.Receive(kindReady, &r)
	s.RelayTime, s.ready = r.RelayTime, err == nil
	return err
}

// Proceed tells the successor that the handover of the node begins.
func (s *Successor) Proceed(f Figures) error {
	defer s.Conn.SetDeadline(time.Time{})
	return s.Conn.Send(kindProceed, &f)
}

// Abort ends the successor, and returns cause in words for the operator. cause is nil after a check.
func (s *Successor) Abort(cause error) error {
	end, line := "closed its connection", ""
	if s.child != nil {
		end, line = s.child.kill()
	} else if cause != nil {
		s.Conn.Refuse(cause)
	}
	s.Conn.Close()
	if s.waiterEnd != nil {
		s.waiterEnd.Close()
		s.serverEnd.Close()
	}
	if cause == nil {
		return nil
	}
	return s.explain(cause, end, line)
}

// explain describes a failure, given how the successor ended and the first line that it wrote.
func (s *Successor) explain(cause error, end, line string) error {
	var refusal *handover.Refusal
	greeted, silent := s.PID != 0, errors.Is(cause, os.ErrDeadlineExceeded)
	gone := errors.Is(cause, io.EOF) || errors.Is(cause, io.ErrUnexpectedEOF) || errors.Is(cause, syscall.ECONNRESET) ||
		errors.Is(cause, syscall.EPIPE)
	switch {
	case errors.Is(cause, context.Canceled):
		return errors.New("the upgrade was interrupted")
	case errors.Is(cause, node.ErrTooBusy):
		return errors.New("the server is too busy to pause, try again")
	case errors.As(cause, &refusal):
		return fmt.Errorf("%s cannot take over: %w", s.File, refusal)
	case strings.HasPrefix(line, "shoal: "+strings.TrimSuffix(successorFlag, "=")):
		return fmt.Errorf("%s is a shoal that is too old to take over, it needs a restart", s.File)
	case errors.Is(cause, handover.ErrNotShoal):
		return fmt.Errorf("%s is not a shoal: it does not speak the handover protocol", s.File)
	case silent && !greeted:
		return fmt.Errorf("%s is not a shoal, or it hangs: no answer within %v", s.File, s.timeout)
	case silent && !s.ready:
		return fmt.Errorf("%s did not finish reading its settings within %v", s.File, s.timeout)
	case silent:
		return fmt.Errorf("%s did not answer in time during the handover", s.File)
	case gone && greeted:
		return fmt.Errorf("%s %s before it took over, see the server's log", s.File, end)
	case gone && line != "":
		return fmt.Errorf("%s is not a working shoal: it wrote %q and %s", s.File, line, end)
	case gone:
		return fmt.Errorf("%s is not a working shoal: it %s", s.File, end)
	}
	return fmt.Errorf("%s cannot take over: %w", s.File, cause)
}

// Commit tells the service manager or the waiter that the successor serves from now on.
func (s *Successor) Commit() {
	p, role := s.process, roleRelay
	if s.child != nil {
		p.successor = s.PID
		s.child.release()
	}
	switch {
	case s.managed:
		p.notifier.HandOver(s.PID)
	case s.waiterEnd != nil:
		adoptOrphans()
		s.serverEnd.Close()
		p.waiterEnd, role = s.waiterEnd, roleWaiter
	default:
		p.lifeline.send(eventServes, p.successor, 0)
	}
	setName(role)
}

// Finish sends the final figures, and waits until the successor has announced itself.
func (s *Successor) Finish(r Result, f Figures) error {
	defer s.Conn.Close()
	s.Conn.SetDeadline(time.Now().Add(finishTimeout))
	err := s.Conn.Send(kindSummary, &summary{r, s.process.snapshot().Attempts + 1, f})
	if err == nil {
		_, err = s.Conn.Receive(kindServing, nil)
	}
	if err != nil {
		return fmt.Errorf("process %d has taken over, but does not confirm that it serves, see the server's log: %w", s.PID, err)
	}
	return nil
}

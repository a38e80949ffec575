package rollout

import (
	"cmp"
	"context"
	"errors"
	"time"

	"shoal/command/upgrade"
	"shoal/node"
)

const (
	pollInterval = 200 * time.Millisecond
	// respondTimeout limits the wait for a server to respond, or to have its clients and routes.
	respondTimeout = 15 * time.Second
	// finishTimeout limits the wait for an upgrade to end, or for streams to catch up.
	finishTimeout = 2 * time.Minute
	// replaceTimeout limits the wait for a drain, and then for the replacement.
	replaceTimeout = 30 * time.Minute
)

// session sends the calls of one rollout. It repeats those that get lost while a process is replaced.
type session struct {
	entry  Entry
	status Call // the call that polls
}

// Server upgrades the server with that ID to its own file, and waits for the result. It may be this server.
func Server(ctx context.Context, n *node.Node, id string) (upgrade.Result, error) {
	s := session{
		entry:  func(ctx context.Context, c Call) (Reply, error) { return Forward(ctx, n, c) },
		status: Call{Verb: verbStatus, Server: id},
	}
	reply, err := s.entry(ctx, s.status)
	if err != nil {
		return upgrade.Result{}, err
	}
	target := reply.find(id)
	if err := target.err(); err != nil {
		return upgrade.Result{}, err
	}
	if target.Kind != "" {
		return upgrade.Result{}, errors.New("its program cannot upgrade in place")
	}
	return s.upgrade(ctx, target, false)
}

// err returns why s holds no response. s may be nil.
func (s *server) err() error {
	switch {
	case s == nil:
		return errors.New("there is no route to it")
	case s.Error != "" || s.Refusal != "":
		return errors.New(cmp.Or(s.Refusal, s.Error))
	}
	return nil
}

// errInterrupted is returned when the context ends.
var errInterrupted = errors.New("interrupted")

// finalError is an error that waiting does not cure.
type finalError struct{ error }

// repeat sends c until check accepts the reply or returns a finalError. After the timeout it returns the last error.
func (s *session) repeat(ctx context.Context, c Call, timeout time.Duration, check func(Reply) error) (Reply, error) {
	for deadline := time.Now().Add(timeout); ; {
		reply, err := s.entry(ctx, c)
		if err == nil {
			err = check(reply)
		}
		if _, final := errors.AsType[finalError](err); err == nil || final || time.Now().After(deadline) {
			return reply, err
		}
		select {
		case <-ctx.Done():
			return reply, errInterrupted
		case <-time.After(pollInterval):
		}
	}
}

// watch polls until check accepts the status of one server, and returns that status.
func (s *session) watch(ctx context.Context, id string, timeout time.Duration, check func(*server) error) (*server, error) {
	seen := time.Now()
	reply, err := s.repeat(ctx, s.status, timeout, func(r Reply) error {
		err := r.find(id).err()
		if err == nil {
			seen = time.Now()
			return check(r.find(id))
		}
		if time.Since(seen) > respondTimeout {
			return finalError{err}
		}
		return err
	})
	return reply.find(id), err
}

// order sends a verb to one server until the server accepts or refuses it.
func (s *session) order(ctx context.Context, to *server, verb string, check bool) error {
	c := s.status
	c.Verb, c.Server, c.Attempts, c.Request.Check = verb, to.ID, to.Process.Attempts, check
	_, err := s.repeat(ctx, c, respondTimeout, func(r Reply) error {
		got := r.find(to.ID)
		if got != nil && got.Refusal != "" {
			return finalError{got.err()}
		}
		return got.err()
	})
	return err
}

// upgrade starts an upgrade or a check, and waits for its outcome. before is the server's latest status.
func (s *session) upgrade(ctx context.Context, before *server, check bool) (upgrade.Result, error) {
	if err := s.order(ctx, before, verbStart, check); err != nil {
		return upgrade.Result{}, err
	}
	after, err := s.watch(ctx, before.ID, finishTimeout, func(now *server) error {
		if now.Process.Upgrading || now.Process.Attempts == before.Process.Attempts {
			return errors.New("the upgrade has not ended, see the server's log")
		}
		return nil
	})
	if err != nil {
		return upgrade.Result{}, err
	}
	want := upgrade.Upgraded
	if check {
		want = upgrade.Checked
	}
	if p := after.Process; p.LastError != "" || p.Last == nil || p.Last.Action != want {
		return upgrade.Result{}, errors.New(cmp.Or(p.LastError, "another shoal upgrade ran there at the same time"))
	}
	return *after.Process.Last, nil
}

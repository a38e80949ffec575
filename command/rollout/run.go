package rollout

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"shoal/command/console"
	"shoal/command/upgrade"
)

// Options are the arguments of `shoal upgrade --all`.
type Options struct {
	File    string        // the new program on every machine; empty means each server's own file
	Check   bool          // only test the new programs, and print what would happen
	NoRelay bool          // see [upgrade.Request]
	Drain   bool          // drain a server that cannot be upgraded in place, and wait for its replacement
	Pause   time.Duration // how long each server is watched after its upgrade
}

// rollout is one run of `shoal upgrade --all`.
type rollout struct {
	Options
	session
	out     io.Writer
	version string // what all servers should run in the end
}

// Run upgrades all servers and prints a line for each. It first tests the new program on every server, and stops at
// the first failure. Servers that are up to date are skipped, so it can be repeated.
func Run(ctx context.Context, entry Entry, o Options, out io.Writer) error {
	status := Call{Verb: verbStatus, Rollout: rand.Text(), Request: upgrade.Request{File: o.File, NoRelay: o.NoRelay}}
	r := &rollout{Options: o, out: out, session: session{entry, status}}
	if _, err := r.entry(ctx, r.status); err != nil {
		return err // wrong flags or credentials, which are not worth a retry
	}
	// If this call fails, the reservations expire.
	defer r.entry(context.WithoutCancel(ctx), Call{Verb: verbRelease, Rollout: r.status.Rollout})
	servers, err := r.plan(ctx)
	if err != nil {
		return fmt.Errorf("%w; no server was changed", err)
	}
	var missing []string
	changed := 0
	for _, s := range servers {
		switch obstacle := r.obstacle(&s); {
		case s.Kind == kindForeign:
			r.print(&s, "skipped, it is a nats-server")
		case s.Kind == kindMissing:
			r.print(&s, "skipped, there is no route to it")
			missing = append(missing, s.Name)
		case obstacle == "" && !s.hasNewProgram():
			r.print(&s, "already runs %s", r.version)
		default:
			if err := r.change(ctx, &s, obstacle); err != nil {
				return fmt.Errorf("stopped at %s: %w; repeat the command to continue", s.Name, err)
			}
			changed++
		}
	}
	switch {
	case len(missing) > 0:
		return fmt.Errorf("not reached: %s; repeat the command when all servers are back", strings.Join(missing, ", "))
	case changed == 0:
		_, err = fmt.Fprintln(r.out, "Nothing to do: no server has a new program")
	case r.Check:
		_, err = fmt.Fprintf(r.out, "%s can be upgraded to %s; nothing was changed\n", console.Plural(changed, "server"), r.version)
	default:
		_, err = fmt.Fprintf(r.out, "Upgraded %s to %s\n", console.Plural(changed, "server"), r.version)
	}
	return err
}

func (r *rollout) print(s *server, format string, args ...any) {
	fmt.Fprintf(r.out, "%s: %s\n", s.Name, fmt.Sprintf(format, args...))
}

// change brings one server to the new version: in place, unless there is an obstacle.
func (r *rollout) change(ctx context.Context, s *server, obstacle string) error {
	switch {
	case r.Check && obstacle != "":
		r.print(s, "would be drained: %s", obstacle)
	case r.Check:
		r.print(s, "can be upgraded from %s to %s", s.Process.Version, r.version)
	case obstacle != "":
		return r.replace(ctx, s, obstacle)
	default:
		return r.upgradeInPlace(ctx, s.ID)
	}
	return nil
}

// upgradeInPlace upgrades a server, and returns when it and the cluster have proved healthy.
func (r *rollout) upgradeInPlace(ctx context.Context, id string) error {
	cluster, err := r.awaitHealth(ctx)
	if err != nil {
		return err
	}
	before := cluster.find(id)
	if err := before.err(); err != nil {
		return err
	}
	leaving := r.httpClients(ctx, id)
	result, err := r.upgrade(ctx, before, false)
	if err != nil {
		return err
	}
	r.print(before, "upgraded from %s to %s with %s and %s, in a pause of %.1f ms", result.From, result.To,
		console.Plural(result.Clients, "client"), console.Plural(result.Routes, "route"), result.Pause.Seconds()*1000)
	if r.NoRelay {
		leaving = result.Relayed // includes those of the HTTP API
	}
	clients := min(before.Clients, result.Clients) - leaving
	end := time.Now().Add(r.Pause)
	_, err = r.watch(ctx, id, r.Pause+respondTimeout, func(now *server) error {
		switch {
		case now.SlowConsumers > before.SlowConsumers:
			return finalError{fmt.Errorf("it has cut off %s since the upgrade", console.Plural(int(now.SlowConsumers-before.SlowConsumers), "slow consumer"))}
		case now.Routes < before.Routes:
			return fmt.Errorf("it has %d of its %d routes after the upgrade", now.Routes, before.Routes)
		case now.Clients < clients*99/100: // some leave by themselves
			return fmt.Errorf("it has %d of its %d clients after the upgrade", now.Clients, clients)
		case time.Now().Before(end):
			return errors.New("the pause has not ended")
		}
		return nil
	})
	if err == nil {
		_, err = r.awaitHealth(ctx)
	}
	return err
}

// httpClients counts a server's clients of the HTTP API, which end with its process. It returns 0 without a response.
func (s *session) httpClients(ctx context.Context, id string) int {
	c := s.status
	c.Server, c.CountHTTP = id, true
	if reply, err := s.entry(ctx, c); err == nil && reply.find(id) != nil {
		return reply.find(id).HTTPClients
	}
	return 0
}

// awaitHealth waits until all servers are ready and all streams have their replicas. It says why if that takes long.
func (r *rollout) awaitHealth(ctx context.Context) (Reply, error) {
	check := func(cluster Reply) error {
		for _, s := range cluster.Servers {
			switch {
			case s.err() != nil:
				return fmt.Errorf("%s: %w", s.Name, s.err())
			case s.Process.Upgrading:
				return fmt.Errorf("%s is being upgraded", s.Name)
			case s.Problem != "":
				return fmt.Errorf("%s is not ready: %s", s.Name, s.Problem)
			}
		}
		return nil
	}
	cluster, err := r.repeat(ctx, r.status, respondTimeout/3, check)
	if err == nil || ctx.Err() != nil {
		return cluster, err
	}
	fmt.Fprintf(r.out, "Waiting: %v\n", err)
	return r.repeat(ctx, r.status, finishTimeout, check)
}

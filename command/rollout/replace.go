package rollout

import (
	"context"
	"errors"
	"fmt"

	"shoal/command/console"
)

// replace drains a server, and waits until an operator or an orchestrator has replaced it. The server refuses to
// drain while another one does, or if it is the only one, so the cluster is never short of more than one server.
func (r *rollout) replace(ctx context.Context, s *server, obstacle string) error {
	before, err := r.awaitHealth(ctx)
	if err != nil {
		return err
	}
	if err := r.order(ctx, s, verbDrain, false); err != nil {
		return err
	}
	r.print(s, "cannot be upgraded in place, draining: %s", obstacle)
	after, err := r.awaitReplacement(ctx, s, before)
	if err != nil {
		return fmt.Errorf("%w (shoal undrain %s ends the drain)", err, s.Name)
	}
	if same := after.find(s.ID); same != nil && same.Draining { // a new process has taken over, and the drain with it
		if err := r.order(ctx, s, verbUndrain, false); err != nil {
			return err
		}
	}
	r.print(s, "replaced by a server with %s", r.version)
	_, err = r.awaitHealth(ctx)
	return err
}

// awaitReplacement waits until the process of s is gone, and a process with the new version has come instead.
func (r *rollout) awaitReplacement(ctx context.Context, s *server, before Reply) (Reply, error) {
	_, err := r.repeat(ctx, r.status, replaceTimeout, func(cluster Reply) error {
		switch now := cluster.find(s.ID); {
		case now == nil:
		case now.err() != nil:
			return now.err()
		case !now.Draining:
			return finalError{errors.New("it is no longer draining")}
		case now.Clients > 0:
			return fmt.Errorf("it still has %s", console.Plural(now.Clients, "client"))
		}
		return nil
	})
	if err != nil {
		return Reply{}, err
	}
	r.print(s, "has no clients left; replace it with version %s now", r.version)
	return r.repeat(ctx, r.status, replaceTimeout, func(cluster Reply) error {
		for _, now := range cluster.Servers {
			joined := before.find(now.ID) == nil && cluster.find(s.ID) == nil
			tookOver := now.ID == s.ID && now.Process.Digest != s.Process.Digest
			if now.Process.Version == r.version && (joined || tookOver) {
				return nil
			}
		}
		return fmt.Errorf("no server with version %s has replaced it within %v", r.version, replaceTimeout)
	})
}

package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"shoal/node"
)

// plan tests the new programs and finds the new version. It returns the servers in the order of their upgrades.
func (r *rollout) plan(ctx context.Context) ([]server, error) {
	cluster, err := r.repeat(ctx, r.status, respondTimeout, allRespond)
	if err != nil {
		return nil, err
	}
	servers := cluster.Servers
	entry := servers[len(servers)-1].Process
	if err := r.checkPrograms(ctx, servers); err != nil {
		return nil, err
	}
	switch {
	case r.version != "":
	case r.Drain && r.File == "":
		r.version = node.Version // containers never have a new file, so the command stands for the new image
	default:
		r.version = entry.Version
	}
	// A mistyped FILE must not drain the cluster.
	if r.File != "" && !slices.ContainsFunc(servers, func(s server) bool { return s.Process.FileDigest != "" }) {
		return nil, errors.New(entry.Obstacle)
	}
	var first, rest []server
	for _, s := range servers {
		switch obstacle := r.obstacle(&s); {
		case obstacle != "" && !r.Drain:
			return nil, fmt.Errorf("%s cannot be upgraded in place: %s; install the new program there, or use --drain", s.Name, obstacle)
		case obstacle != "" && s.Draining: // no other server may drain before this one is replaced
			first = append(first, s)
		default:
			rest = append(rest, s)
		}
	}
	return append(first, rest...), nil
}

// allRespond returns an error unless every server with a route has accepted the call.
func allRespond(cluster Reply) error {
	if len(cluster.Servers) == 0 {
		return finalError{errors.New("the server's response lists no servers")}
	}
	for _, s := range cluster.Servers {
		if s.Refusal != "" {
			return finalError{fmt.Errorf("%s: %s", s.Name, s.Refusal)}
		}
		if s.Error != "" {
			return fmt.Errorf("%s: %s", s.Name, s.Error)
		}
	}
	return nil
}

// checkPrograms lets every server test its new program. All must have the same version, which becomes r.version.
func (r *rollout) checkPrograms(ctx context.Context, servers []server) error {
	var previous string
	for _, s := range servers {
		if !s.hasNewProgram() {
			continue
		}
		result, err := r.upgrade(ctx, &s, true)
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		if r.version != "" && r.version != result.To {
			return fmt.Errorf("the new program is version %s on %s, but %s on %s", r.version, previous, result.To, s.Name)
		}
		r.version, previous = result.To, s.Name
	}
	return nil
}

// hasNewProgram reports whether the server has a file to upgrade to that differs from what it runs.
func (s *server) hasNewProgram() bool {
	return s.Kind == "" && s.Process.Obstacle == "" && s.Process.FileDigest != s.Process.Digest
}

// obstacle returns why a shoal server needs the new version and cannot get it in place, or "".
func (r *rollout) obstacle(s *server) string {
	switch p := &s.Process; {
	case s.Kind == kindOld:
		return "its version of shoal is too old for that"
	case s.Kind != "" || s.hasNewProgram():
		return ""
	case r.Drain && p.Version == r.version: // a replacement, which may lack FILE
		return ""
	case p.Obstacle != "":
		return p.Obstacle
	case p.Version != r.version:
		return fmt.Sprintf("%s is version %s there, not %s", p.Path, p.Version, r.version)
	}
	return ""
}

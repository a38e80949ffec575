package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"shoal/command/cmdline"
)

const maxReplicas = 5

// replicaSettings defines the flags that choose the servers of a stream or bucket.
func replicaSettings[C any](s *settings[C], fields func(*C) (*int, **jetstream.Placement)) {
	var n int
	s.add("replicas", "keep the data on `N` servers of the cluster; 3 survive the loss of one", cmdline.Int(&n, 1, maxReplicas).Set, func(c *C) {
		replicas, _ := fields(c)
		*replicas = n
	})
	s.list("tag", "use only servers with `TAG` in their server_tags", func(c *C, tags []string) {
		_, placement := fields(c)
		if *placement = nil; !slices.Equal(tags, []string{noLimit}) {
			*placement = &jetstream.Placement{Tags: tags}
		}
	})
}

// leaderOf names the leader of a stream. It returns "" on a server outside a cluster.
func leaderOf(c *jetstream.ClusterInfo) string {
	if c == nil || c.Name == "" {
		return ""
	}
	return cmp.Or(c.Leader, "none")
}

// followersOf lists the other replicas, and what is wrong with each.
func followersOf(c *jetstream.ClusterInfo) string {
	var list []string
	for _, r := range c.Replicas {
		switch {
		case r.Offline:
			list = append(list, r.Name+" (offline)")
		case !r.Current:
			list = append(list, r.Name+" (behind)")
		default:
			list = append(list, r.Name)
		}
	}
	return strings.Join(list, ", ")
}

// currentReplicas returns "3", or "2 of 3" if a replica is missing or behind.
func currentReplicas(i *jetstream.StreamInfo) string {
	current := 0
	if c := i.Cluster; c != nil && c.Leader != "" {
		current++
		for _, r := range c.Replicas {
			if r.Current && !r.Offline {
				current++
			}
		}
	}
	if current < i.Config.Replicas {
		return fmt.Sprintf("%d of %d", current, i.Config.Replicas)
	}
	return fmt.Sprint(i.Config.Replicas)
}

func (r *rows) replicaFields(i *jetstream.StreamInfo) {
	if p := i.Config.Placement; p != nil {
		r.field("tags", strings.Join(p.Tags, ", "))
	}
	if leader := leaderOf(i.Cluster); leader != "" {
		r.field("replicas", currentReplicas(i))
		r.field("leader", leader)
		r.field("followers", followersOf(i.Cluster))
	}
}

func streamStepDown() action {
	return action{
		name: "step-down", args: "STREAM [SERVER]", usage: "let another server lead a stream",
		description: "SERVER must be one of the followers. The other streams of the same raft group change their leader too.",
		run: func(ctx context.Context, s *session) error {
			st, err := s.js.Stream(ctx, s.arg(0))
			if err != nil {
				return err
			}
			if st.CachedInfo().Config.Replicas < 2 {
				return fmt.Errorf("stream %s has only one replica; shoal stream edit --replicas adds more", s.arg(0))
			}
			request := map[string]any{}
			if s.arg(1) != "" {
				request["placement"] = map[string]string{"preferred": s.arg(1)}
			}
			return s.done(s.order(ctx, "STREAM.LEADER.STEPDOWN."+s.arg(0), request), "The leader of %s has stepped down", s.arg(0))
		},
	}
}

// order makes an API request that nats.go has no method for, and returns its error.
func (s *session) order(ctx context.Context, call string, request any) error {
	prefix := jetstream.DefaultAPIPrefix
	if s.domain != "" {
		prefix = "$JS." + s.domain + ".API."
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	m, err := s.nc.RequestWithContext(ctx, prefix+call, body)
	if err != nil {
		return err
	}
	var response struct{ Error *jetstream.APIError }
	if err := json.Unmarshal(m.Data, &response); err != nil || response.Error == nil {
		return err
	}
	return response.Error
}

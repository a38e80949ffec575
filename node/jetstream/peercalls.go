package jetstream

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

type stepDownRequest struct {
	Placement api.Placement `json:"placement"`
}

// administer changes the nodes of the stream or consumer that the subject names. A consumer is always on the nodes
// of its stream. The change runs in a lane of its own, because it waits for the lane of the stream's calls.
func (c *clustered) administer(r *request, change func(ctx context.Context, account, stream string) (any, *api.Error)) (any, *api.Error) {
	_, err := r.stream()
	if len(r.args) > 1 {
		_, _, err = r.consumer()
	} else if r.isLeaderless() {
		err = nil
	}
	if err == nil && !r.account.lanes.add(laneKey{lanePeers, r.args[0]}, job{len(r.body), func(*outbox) {
		ctx, cancel := c.timeout(leaderTimeout)
		defer cancel()
		r.respond(change(ctx, r.account.name, r.args[0]))
	}}) {
		err = api.CodeTooManyRequests.Err()
	}
	return nil, err
}

func (c *clustered) stepDown(r *request) (any, *api.Error) {
	var body stepDownRequest
	if err := r.decodeOptional(&body); err != nil {
		return nil, err
	}
	if r.missing != nil {
		return nil, r.missing
	}
	return c.administer(r, func(ctx context.Context, account, stream string) (any, *api.Error) {
		preferred, err := c.successor(body.Placement, c.cluster.Info(account, stream))
		if err != nil {
			return nil, err
		}
		return success{true}, c.cluster.StepDown(ctx, account, stream, preferred)
	})
}

// successor returns the name of a replica that satisfies the placement, or "" if any will do.
func (c *clustered) successor(p api.Placement, info *api.ClusterInfo) (string, *api.Error) {
	isHere := p.Cluster == "" || p.Cluster == c.host.ClusterName()
	if isHere && (p.Preferred != "" || len(p.Tags) == 0 || info == nil) {
		return p.Preferred, nil
	}
	for _, node := range c.cluster.Report().Nodes {
		lacks := func(tag string) bool {
			return !slices.ContainsFunc(node.Tags, func(own string) bool { return strings.EqualFold(own, tag) })
		}
		if isHere && node.Online && !slices.ContainsFunc(p.Tags, lacks) {
			for _, peer := range info.Replicas {
				if peer.Name == node.Name {
					return node.Name, nil
				}
			}
		}
	}
	return "", api.CodeNoPeers.Err("no replacement peer connected")
}

func (c *clustered) removePeer(r *request) (any, *api.Error) {
	var body struct {
		Peer string `json:"peer"`
	}
	if err := r.decode(&body); err != nil || body.Peer == "" {
		return nil, cmp.Or(err, api.CodeBadRequest.Err())
	}
	return c.administer(r, func(ctx context.Context, account, stream string) (any, *api.Error) {
		return success{true}, c.cluster.RemovePeer(ctx, account, stream, body.Peer)
	})
}

func (c *clustered) cancelMove(r *request) (any, *api.Error) {
	return c.administer(r, func(ctx context.Context, account, stream string) (any, *api.Error) {
		return success{true}, c.cluster.CancelMove(ctx, account, stream)
	})
}

func (*clustered) needsSystemAccount(*request) (any, *api.Error) {
	err := api.CodeBadRequest.Err()
	err.Description += ": only the system account can make this request"
	return nil, err
}

func (c *clustered) systemCalls() []systemCall {
	return []systemCall{
		c.purgeCall(),
		{"META.LEADER.STEPDOWN", "meta_leader_stepdown", c.stepDownCatalog},
		{"SERVER.REMOVE", "meta_server_remove", c.removeServer},
		{"ACCOUNT.STREAM.>", "stream_update", refuseMove},
	}
}

func refuseMove(*pubsub.Message) (any, *api.Error) {
	err := api.CodeBadRequest.Err()
	err.Description += ": the system account cannot move a stream; use STREAM.PEER.REMOVE or STREAM.CANCEL_MOVE in the stream's account"
	return nil, err
}

func (c *clustered) stepDownCatalog(m *pubsub.Message) (any, *api.Error) {
	var body stepDownRequest
	if err := api.Decode(m.Payload, &body, !c.options().AllowUnknownFields); err != nil {
		return nil, err
	}
	preferred, err := c.successor(body.Placement, c.cluster.Report().Catalog)
	if err != nil {
		return nil, err
	}
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	return success{true}, c.cluster.StepDownCatalog(ctx, preferred)
}

func (c *clustered) removeServer(m *pubsub.Message) (any, *api.Error) {
	var body struct {
		Name string `json:"peer"`
		ID   string `json:"peer_id"`
	}
	if err := api.Decode(m.Payload, &body, !c.options().AllowUnknownFields); err != nil || body.Name+body.ID == "" {
		return nil, cmp.Or(err, api.CodeBadRequest.Err())
	}
	peer := cmp.Or(body.ID, body.Name)
	fields := map[string]string{"server": peer, "cluster": c.host.ClusterName()}
	for _, node := range c.cluster.Report().Nodes {
		if node.Peer == peer || node.Name == peer {
			fields["server"], fields["server_id"] = node.Name, node.Peer
		}
	}
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	if err := c.cluster.RemoveNode(ctx, peer); err != nil {
		return nil, err
	}
	c.advise(c.system, "SERVER.REMOVED", "server_removed", fields)
	return success{true}, nil
}

package cluster

import (
	"context"
	"time"

	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/link"
)

// joinWait is how long a placement that has failed waits for servers that are about to join.
const joinWait = 2 * time.Second

// The operations of a changeRequest.
const (
	opCreate      = "create"
	opAdopt       = "adopt"
	opUpdate      = "update"
	opDelete      = "delete"
	opForget      = "forget"
	opRemovePeer  = "remove_peer"
	opRemoveNode  = "remove_node"
	opCommitMove  = "commit_move"
	opCancelMove  = "cancel_move"
	opRestartMove = "restart_move"
)

// changeRequest asks the catalog's leader for a change. It names a stream by Name and Created, so that a late
// repetition cannot affect a successor.
type changeRequest struct {
	Op      string            `json:"op"`
	Name    catalog.Name      `json:"name"`
	Created int64             `json:"created,omitempty"`
	Home    catalog.Home      `json:"home,omitzero"`
	Move    uint64            `json:"move,omitempty"` // 0 for any move
	Config  *api.StreamConfig `json:"config,omitempty"`
	Limits  api.AccountLimits `json:"limits,omitzero"`
	Peer    string            `json:"peer,omitempty"`
	Repeat  bool              `json:"repeat,omitempty"` // an earlier attempt may have succeeded
}

func requestFor(op string, s *catalog.Stream) *changeRequest {
	return &changeRequest{Op: op, Name: s.Name(), Created: s.Created.UnixNano(), Home: s.Home, Move: s.Move}
}

// change has the catalog's leader decide a request, and waits until the view is as new as the decision.
func (c *Cluster) change(ctx context.Context, q *changeRequest) (d decision, err *api.Error) {
	err = c.retry(ctx, func() *api.Error {
		d, err = askLeader[decision](ctx, c, catalogHome(), methodChange, q)
		q.Repeat = q.Repeat || isUnavailable(err)
		return err
	})
	if err == nil {
		err = c.awaitSeq(ctx, d.Seq)
	}
	return d, err
}

func (c *Cluster) submit(ctx context.Context, q *changeRequest) *api.Error {
	_, err := c.change(ctx, q)
	return err
}

func (c *Cluster) serveChange(ctx context.Context, q changeRequest) (decision, *api.Error) {
	plan := func(p *catalog.Planner) (catalog.Step, *api.Error) {
		if p.Groups[catalog.GroupID] == nil { // the founder has not recorded itself yet
			return catalog.Step{}, unavailable()
		}
		if q.Op == opRemoveNode {
			return p.RemoveNode(q.Peer)
		}
		change, err := q.plan(p)
		if err == nil && q.Config != nil && !c.isReadyFor(p, &q) {
			err = unavailable()
		}
		return catalog.Step{Change: change}, err
	}
	wasComplete := q.Config == nil || c.isComplete()
	d, err := c.decide(ctx, plan)
	if err != nil && err.Code == api.CodeNoPeers && !wasComplete {
		c.awaitFor(ctx, joinWait, c.isComplete)
		return c.decide(ctx, plan)
	}
	return d, err
}

// isComplete reports whether no server is on its way into the cluster.
func (c *Cluster) isComplete() bool {
	for _, l := range c.hub.Peers() {
		if c.census().members[l.Node] == nil && (l.Err == nil || l.Err == link.ErrConnecting || l.Err == link.ErrOtherCluster) {
			return false
		}
	}
	return true
}

// isReadyFor reports whether a young cluster can take a stream. The first stream ends its chance to give way, and
// a replicated stream needs a catalog that is replicated as well.
func (c *Cluster) isReadyFor(p *catalog.Planner, q *changeRequest) bool {
	state := p.GroupStates[catalog.GroupID]
	if !p.Meta.Used && (c.giveWay(p.View) != nil || q.Op == opAdopt && len(c.hub.Peers()) > 0 && state.Age < 2*foundDelay) {
		return false
	}
	able := 0
	for id, n := range p.NodeStates {
		if n.Online && !n.Draining && !n.Full && !p.Nodes[id].Removed {
			able++
		}
	}
	leader := c.census().leaders[catalog.GroupID]
	return leader != nil && len(leader.Voters) >= min(q.Config.Replicas, max(able, 2))
}

func (q *changeRequest) plan(p *catalog.Planner) (catalog.Change, *api.Error) {
	needsConfig := q.Op == opCreate || q.Op == opAdopt || q.Op == opUpdate
	if needsConfig && (q.Config == nil || q.Config.Name != q.Name.Stream) {
		return nil, api.CodeBadRequest.Err()
	}
	created := time.Unix(0, q.Created).UTC()
	switch q.Op {
	case opCreate:
		return p.Create(q.Name.Account, q.Config, created, q.Limits)
	case opAdopt:
		return p.Adopt(&catalog.Stream{Account: q.Name.Account, Config: q.Config, Created: created, Home: q.Home})
	case opForget:
		return catalog.Tombstone{Name: q.Name, Created: q.Created, Home: q.Home}.Forget(), nil
	}
	s := p.Stream(q.Name)
	if s == nil || !s.Created.Equal(created) {
		if q.Op == opDelete && q.Repeat {
			return nil, nil
		}
		return nil, api.CodeStreamNotFound.Err()
	}
	switch q.Op {
	case opUpdate:
		return p.Update(s, q.Config, q.Limits)
	case opDelete:
		return s.Delete(), nil
	case opRemovePeer:
		if q.Repeat && s.Move != q.Move {
			return nil, nil
		}
		return p.RemovePeer(s, q.Peer)
	}
	return q.planMove(p, s)
}

func (q *changeRequest) planMove(p *catalog.Planner, s *catalog.Stream) (catalog.Change, *api.Error) {
	isSame := q.Move == s.Move || q.Move == 0 && q.Op == opCancelMove
	switch {
	case isSame && s.Target == nil && (q.Op == opCommitMove && s.Home != q.Home || q.Op == opCancelMove && s.Home == q.Home):
		return nil, nil // done before
	case !isSame || s.Target == nil:
		return nil, api.CodeNoMove.Err()
	case q.Op == opCommitMove:
		return s.CommitMove(), nil
	case q.Op == opCancelMove:
		return s.CancelMove(), nil
	case q.Op == opRestartMove:
		return p.RestartMove(*s), nil
	}
	return nil, api.CodeBadRequest.Err()
}

// commitMove makes the target the home, provided that the record still has this move.
func (c *Cluster) commitMove(ctx context.Context, s *catalog.Stream) *api.Error {
	return c.submit(ctx, requestFor(opCommitMove, s))
}

// abortMove cancels the move, under the same condition.
func (c *Cluster) abortMove(ctx context.Context, s *catalog.Stream) *api.Error {
	return c.submit(ctx, requestFor(opCancelMove, s))
}

// restartMove gives the move a new number, under the same condition.
func (c *Cluster) restartMove(ctx context.Context, s *catalog.Stream) *api.Error {
	return c.submit(ctx, requestFor(opRestartMove, s))
}

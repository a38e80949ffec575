package cluster

import (
	"context"
	"errors"
	"time"

	"shoal/streams/api"
	"shoal/streams/catalog"
)

// deleteWait is how long a deletion waits for the stream's home, which otherwise carries it out later.
const deleteWait = 2 * time.Second

// Create creates a stream from a prepared configuration, and returns when the leader of its home has it. A zero
// created means now. If an equal stream exists, isNew is false; another stream of that name gives 10058.
func (c *Cluster) Create(ctx context.Context, account string, config *api.StreamConfig, created time.Time) (s *catalog.Stream, isNew bool, err *api.Error) {
	nanos := int64(created.Sub(time.Unix(0, 0)))
	if nanos <= 0 {
		nanos = time.Now().UnixNano()
	}
	q := &changeRequest{
		Op: opCreate, Name: catalog.Name{Account: account, Stream: config.Name}, Created: nanos,
		Config: config, Limits: c.settings.Load().limits(account),
	}
	d, err := c.change(ctx, q)
	if err != nil {
		return nil, false, err
	}
	s, err = c.settle(ctx, q.Name)
	isOwn := s != nil && s.Created.UnixNano() == nanos
	if err == nil {
		return s, d.Changed || q.Repeat && isOwn, nil
	}
	if d.Changed && isOwn && !isUnavailable(err) && err.Code != api.CodeStreamOffline { // the home has refused it
		c.submit(ctx, requestFor(opDelete, s))
	}
	return nil, false, err
}

// Update replaces the configuration of a stream with a prepared one, and returns when the leader of its home has
// it. Another number of replicas or another placement starts a move.
func (c *Cluster) Update(ctx context.Context, account string, config *api.StreamConfig) (*catalog.Stream, *api.Error) {
	s, err := c.lookupSynced(ctx, account, config.Name)
	if err == nil {
		_, err = c.AwaitLeader(ctx, account, config.Name)
	}
	if err != nil {
		return nil, err
	}
	q := requestFor(opUpdate, s)
	q.Config, q.Limits = config, c.settings.Load().limits(account)
	if err := c.submit(ctx, q); err != nil {
		return nil, err
	}
	return c.settle(ctx, q.Name)
}

// Delete deletes a stream. A home that is offline deletes the messages when it returns.
func (c *Cluster) Delete(ctx context.Context, account, name string) *api.Error {
	s, err := c.lookupSynced(ctx, account, name)
	if err == nil {
		err = c.submit(ctx, requestFor(opDelete, s))
	}
	if err == nil {
		c.awaitFor(ctx, deleteWait, func() bool {
			return fromView(c, func(v *catalog.View) bool {
				nodes := v.NodesOf(s.Home)
				return len(v.Tombstones(s.Home, s.Name())) == 0 || 2*c.census().countOnline(nodes) <= len(nodes)
			})
		})
	}
	return err
}

// RemovePeer begins to move a stream, with its messages, off the node with that name or peer ID.
func (c *Cluster) RemovePeer(ctx context.Context, account, name, peer string) *api.Error {
	s, err := c.lookupSynced(ctx, account, name)
	if err != nil {
		return err
	}
	q := requestFor(opRemovePeer, s)
	q.Peer = peer
	return c.submit(ctx, q)
}

// CancelMove leaves a moving stream where it is, with its former replicas and placement.
func (c *Cluster) CancelMove(ctx context.Context, account, name string) *api.Error {
	s, err := c.lookupSynced(ctx, account, name)
	if err != nil {
		return err
	}
	if s.Target == nil {
		return api.CodeNoMove.Err()
	}
	q := requestFor(opCancelMove, s)
	q.Move = 0
	if err = c.submit(ctx, q); err == nil {
		_, err = c.settle(ctx, q.Name)
	}
	return err
}

// RemoveNode has other nodes take over the replicas of the node with that name or peer ID now. The node gets no
// further ones until it restarts.
func (c *Cluster) RemoveNode(ctx context.Context, peer string) *api.Error {
	return c.submit(ctx, &changeRequest{Op: opRemoveNode, Peer: peer})
}

func (c *Cluster) lookupSynced(ctx context.Context, account, name string) (*catalog.Stream, *api.Error) {
	if c.Sync(ctx) != nil {
		return nil, unavailable()
	}
	if s := c.Lookup(account, name); s != nil {
		return s, nil
	}
	return nil, api.CodeStreamNotFound.Err()
}

// offlineWait is how long a request waits for a stream without any online node. A link may be about to come up.
const offlineWait = time.Second

// AwaitLeader returns the node that leads a stream. It fails with 10059 if there is no such stream, and with 10118
// if all its nodes are offline.
func (c *Cluster) AwaitLeader(ctx context.Context, account, name string) (node NodeID, _ *api.Error) {
	isDecided := func() bool {
		node = c.Leader(account, name)
		return node != 0 || c.Lookup(account, name) == nil
	}
	for {
		switch decided := isDecided() || c.awaitFor(ctx, offlineWait, isDecided); {
		case node != 0:
			return node, nil
		case decided:
			if _, err := c.lookupSynced(ctx, account, name); err != nil {
				return 0, err
			}
		case c.IsOffline(account, name):
			return 0, api.CodeStreamOffline.Err()
		case ctx.Err() != nil || c.ctx.Err() != nil:
			return 0, unavailable()
		}
	}
}

type settleRequest struct {
	Name catalog.Name `json:"name"`
	Seq  uint64       `json:"seq"`
}

// settle waits until the leader of a stream's home has carried out the record in this node's view, or a later one.
func (c *Cluster) settle(ctx context.Context, name catalog.Name) (s *catalog.Stream, err *api.Error) {
	q := settleRequest{name, c.viewSeq()}
	err = c.retry(ctx, func() *api.Error {
		if _, err := c.AwaitLeader(ctx, name.Account, name.Stream); err != nil {
			return err
		}
		if s = c.Lookup(name.Account, name.Stream); s == nil {
			return api.CodeStreamNotFound.Err()
		}
		_, err := askLeader[nothing](ctx, c, s.Home, methodSettle, q)
		return err
	})
	return s, err
}

func (c *Cluster) serveSettle(ctx context.Context, q settleRequest) (nothing, *api.Error) {
	if err := c.awaitSeq(ctx, q.Seq); err != nil {
		return nothing{}, err
	}
	record := c.Lookup(q.Name.Account, q.Name.Stream)
	if record == nil {
		return nothing{}, unavailable()
	}
	if err := c.doJob(ctx, jobKey{streamJob, record.Home.Group, q.Name}); err != nil {
		if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Code == api.CodeInsufficientResources {
			return nothing{}, refusal
		}
	}
	if s := c.Stream(q.Name.Account, q.Name.Stream); s == nil || !s.IsLeader() || !hasConfig(s, record) {
		return nothing{}, unavailable()
	}
	return nothing{}, nil
}

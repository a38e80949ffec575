package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

const (
	pinTime      = 10 * time.Minute // for which balancing respects an operator's choice of a leader
	transferWait = 2 * time.Second  // for a successor to catch up, and again for it to take over
)

var errNoSuccessor = errors.New("no other replica can take the lead")

// Drain hands all leaderships to other nodes. Until Undrain, the node passes on each one that it gets. A group
// without another voter that is online and not draining keeps its leader.
func (c *Cluster) Drain(ctx context.Context) error {
	if c.draining.Store(true); c.Engine() == nil {
		return nil
	}
	return c.drainAll(ctx)
}

func (c *Cluster) drainAll(ctx context.Context) error {
	c.publishStatus()
	replicas := c.Engine().Replicas()[catalog.GroupID:]
	errs := make([]error, len(replicas))
	var all sync.WaitGroup
	for i, r := range replicas {
		all.Go(func() {
			if err := c.doJob(ctx, jobKey{kind: drainJob, group: r.Group()}); err != nil {
				errs[i] = fmt.Errorf("hand over stream group %d: %w", r.Group(), err)
			}
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// Undrain lets the node lead again.
func (c *Cluster) Undrain() {
	c.draining.Store(false)
	c.replicasChanged.Wake()
}

func (c *Cluster) drainGroup(ctx context.Context, r *streams.Replica) error {
	// The other nodes may be shutting down too.
	isPointless := func() bool { return !c.isDraining() || len(c.successors(r, 0)) == 0 }
	ctx, stop := c.until(ctx, isPointless)
	defer stop()
	if !isPointless() {
		if err := c.handOver(ctx, r, Successor{IsQuiet: c.upgrade.yielding.Load()}); err != nil && !isPointless() {
			return err
		}
	}
	return nil
}

// successors returns the voters that may take the lead, the best first. Unless only is 0, it considers that node.
func (c *Cluster) successors(r *streams.Replica, only NodeID) (list []streams.Member) {
	s, census, g := r.Status(), c.census(), c.groupRecord(r.Group())
	majority := 0
	for i := range s.Members {
		m := s.Members[(i+int(r.Group()))%len(s.Members)] // groups that choose at the same time break ties differently
		node := streams.NodeOf(m.ID)
		p := census.members[node]
		if m.Voter && p != nil {
			majority++
		} else if m.Voter {
			majority--
		}
		if m.Voter && node != c.ID() && (only == 0 || only == node) && p != nil && !p.Draining && !p.replica(r.Group()).Full && (g == nil || !g.IsRetired(m.ID)) {
			list = append(list, m)
		}
	}
	if majority <= 0 {
		return nil
	}
	leads := map[NodeID]int{}
	for _, leader := range census.leaders {
		leads[streams.NodeOf(leader.Member)]++
	}
	slices.SortStableFunc(list, func(a, b streams.Member) int { return leads[streams.NodeOf(a.ID)] - leads[streams.NodeOf(b.ID)] })
	return list
}

// handOver passes the lead to a node, or to the best one if that is 0. The streams pause only after it has caught up.
func (c *Cluster) handOver(ctx context.Context, r *streams.Replica, to Successor) error {
	c.upgrade.handOvers.Add(1)
	defer c.anyChanged.Wake()
	defer c.upgrade.handOvers.Add(-1)
	var successor streams.MemberID
	c.awaitFor(ctx, transferWait, func() bool {
		list := c.successors(r, to.Node)
		if i := slices.IndexFunc(list, func(m streams.Member) bool { return m.Current }); i >= 0 {
			successor = list[i].ID
		}
		return successor != 0 || len(list) == 0
	})
	if successor == 0 {
		return errNoSuccessor
	}
	if to.Node = streams.NodeOf(successor); r.Group() != catalog.GroupID {
		defer c.quiesce(ctx, r.Streams(), to)()
	}
	ctx, cancel := context.WithTimeout(ctx, transferWait)
	defer cancel()
	err := r.Transfer(ctx, successor)
	for err == streams.ErrNotTaken { // one slow sync is enough for that
		err = r.Transfer(ctx, successor)
	}
	if err != nil {
		return err
	}
	return c.awaitOtherLeader(ctx, c.homeOf(r), c.ID())
}

func (c *Cluster) awaitOtherLeader(ctx context.Context, home catalog.Home, old NodeID) error {
	return c.await(ctx, func() bool { node := c.leaderOf(home); return node != 0 && node != old })
}

type stepDownRequest struct {
	Group uint32 `json:"group"`
	To    NodeID `json:"to,omitempty"`
	Pin   bool   `json:"pin,omitempty"`
}

// StepDown gives a stream another leader: the preferred server, unless that is empty. All streams of its group
// change their leader with it.
func (c *Cluster) StepDown(ctx context.Context, account, name, preferred string) *api.Error {
	if _, err := c.AwaitLeader(ctx, account, name); err != nil {
		return err
	}
	s := c.Lookup(account, name)
	if s == nil {
		return api.CodeStreamNotFound.Err()
	}
	return c.stepDown(ctx, s.Home, preferred)
}

// StepDownCatalog is StepDown for the catalog.
func (c *Cluster) StepDownCatalog(ctx context.Context, preferred string) *api.Error {
	return c.stepDown(ctx, catalogHome(), preferred)
}

func (c *Cluster) stepDown(ctx context.Context, home catalog.Home, preferred string) *api.Error {
	var leader NodeID
	if c.await(ctx, func() bool { leader = c.leaderOf(home); return leader != 0 }) != nil {
		return unavailable()
	}
	to := fromView(c, func(v *catalog.View) NodeID { return v.Find(v.NodesOf(home), preferred) })
	switch {
	case preferred != "" && to == 0:
		return api.CodeNoPeers.Err(fmt.Sprintf("preferred server %q not known", preferred))
	case home.IsLocal() || to == leader:
		return nil
	}
	_, err := ask[nothing](ctx, c, leader, methodStepDown, stepDownRequest{home.Group, to, true})
	if err == nil && c.awaitOtherLeader(ctx, home, leader) != nil {
		return unavailable()
	}
	return err
}

func (c *Cluster) serveStepDown(ctx context.Context, q stepDownRequest) (nothing, *api.Error) {
	r := c.leading(q.Group)
	if r == nil {
		return nothing{}, unavailable()
	}
	if q.Pin {
		c.withNotes(func(n *notes) { n.pinned[q.Group] = time.Now().Add(pinTime) })
	}
	switch err := c.handOver(ctx, r, Successor{q.To, !q.Pin}); err {
	case nil:
		return nothing{}, nil
	case errNoSuccessor:
		return nothing{}, api.CodeNoPeers.Err(err)
	}
	return nothing{}, unavailable()
}

package cluster

import (
	"context"
	"maps"
	"slices"

	"shoal/streams"
	"shoal/streams/catalog"
)

// hostGroups starts and drops this node's replicas as the catalog says, and wakes the jobs of those that lead.
// A failure is retried at the next call.
func (c *Cluster) hostGroups() {
	for _, r := range c.Engine().Replicas() {
		id := r.Group()
		g := c.groupRecord(id)
		switch {
		case fromView(c, func(v *catalog.View) bool { return v.IsDeleted(id) }):
			c.dropReplica(r, "its group is deleted")
		case g == nil:
		case r.IsLeader():
			if c.isDraining() {
				c.wakeJob(jobKey{kind: drainJob, group: id}, nil)
			}
			if c.nextMemberChange(r, g) != nil {
				c.wakeJob(jobKey{kind: membersJob, group: id}, nil)
			}
		case id != catalog.GroupID && g.IsRetired(r.Status().Member) && c.isOutside(r):
			c.dropReplica(r, "another replica has taken its place")
		}
	}
	missing := map[uint32]streams.ReplicaOptions{}
	c.withView(func(v *catalog.View) {
		for id, g := range v.Groups {
			if m := g.MemberOn(c.ID()); m != 0 && id != catalog.GroupID && c.replica(id) == nil {
				missing[id] = streams.ReplicaOptions{Group: id, Member: m, Storage: g.Storage, Founders: g.Founders}
			}
		}
	})
	c.withNotes(func(n *notes) {
		maps.DeleteFunc(n.refused, func(id uint32, m streams.MemberID) bool { return id != catalog.GroupID && missing[id].Member != m })
	})
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		c.addReplica(missing[id])
	}
}

// isOutside reports whether the group has a leader and no longer counts on the replica. Until then, a retired
// replica may be needed for a majority.
func (c *Cluster) isOutside(r *streams.Replica) bool {
	leader, own := c.census().leaders[r.Group()], r.Status()
	return leader != nil && !slices.Contains(leader.Members, own.Member) && (leader.Term >= own.Term || own.Leader == 0)
}

// addReplica reports a replica that cannot be created as failed, so that the catalog replaces it.
func (c *Cluster) addReplica(o streams.ReplicaOptions) error {
	_, err := c.Engine().AddReplica(o)
	isNews := false
	c.withNotes(func(n *notes) {
		isNews = err != nil && n.refused[o.Group] != o.Member
		if delete(n.refused, o.Group); err != nil {
			n.refused[o.Group] = o.Member
		}
	})
	if isNews && c.ctx.Err() == nil {
		c.log.Warn("Cannot create a replica", "group", o.Group, "error", err)
	}
	return err
}

func (c *Cluster) dropReplica(r *streams.Replica, reason string) error {
	err := c.Engine().DropReplica(r.Group())
	if c.replica(r.Group()) == nil {
		c.log.Info("Deleted a replica on this node, because "+reason, "group", r.Group())
		c.scanReplica(r, false)
		c.replicasChanged.Wake()
	}
	return err
}

// reconcileMembers makes the members of a group that this node leads agree with the catalog.
func (c *Cluster) reconcileMembers(ctx context.Context, r *streams.Replica) error {
	for {
		if err := c.Sync(ctx); err != nil {
			return err
		}
		g := c.groupRecord(r.Group())
		if g == nil {
			return nil
		}
		change := c.nextMemberChange(r, g)
		if change == nil {
			return nil
		}
		if err := change(ctx); err != nil {
			return err
		}
	}
}

// nextMemberChange returns the next change that is due, or nil. A newcomer learns, then votes, and only then the
// old member leaves. The exception is a failed member that must make room for a newcomer on its own node.
func (c *Cluster) nextMemberChange(r *streams.Replica, g *catalog.Group) func(context.Context) error {
	s := r.Status()
	do := func(f func(context.Context, streams.MemberID) error, id streams.MemberID) func(context.Context) error {
		return func(ctx context.Context) error { return f(ctx, id) }
	}
	for _, id := range g.Members() {
		switch m := findMember(s, id); {
		case m.ID == 0:
			return do(r.AddLearner, id)
		case !m.Voter && m.Current && slices.Contains(g.Voters, id):
			return do(r.Promote, id)
		}
	}
	for _, m := range s.Members {
		isRelieved := g.Joining == 0 || findMember(s, g.Joining).Voter || g.MemberOn(streams.NodeOf(m.ID)) != 0
		switch {
		case !g.IsRetired(m.ID), m.Voter && !(isRelieved && worksWithout(s, m.ID)):
		case m.ID == s.Member:
			return func(ctx context.Context) error { return c.handOver(ctx, r, Successor{}) }
		default:
			return do(r.Remove, m.ID)
		}
	}
	return nil
}

func findMember(s streams.Status, id streams.MemberID) streams.Member {
	if i := slices.IndexFunc(s.Members, func(m streams.Member) bool { return m.ID == id }); i >= 0 {
		return s.Members[i]
	}
	return streams.Member{}
}

// worksWithout reports whether a majority of the other voters is current.
func worksWithout(s streams.Status, leaving streams.MemberID) bool {
	balance := 0
	for _, m := range s.Members {
		switch {
		case !m.Voter || m.ID == leaving:
		case m.Current:
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}

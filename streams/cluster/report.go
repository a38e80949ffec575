package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// Report describes the cluster as one node sees it.
type Report struct {
	ID      string           `json:"id"`
	Catalog *api.ClusterInfo `json:"catalog"`
	Streams int              `json:"streams"`
	Nodes   []NodeReport     `json:"nodes"`
	Groups  []GroupReport    `json:"groups"` // the catalog's is the first
}

// NodeReport describes a node. Leads and Stores count streams.
type NodeReport struct {
	Name     string   `json:"name"`
	Peer     string   `json:"peer"`
	Self     bool     `json:"self,omitempty"`
	Online   bool     `json:"online"`
	Draining bool     `json:"draining,omitempty"`
	Voter    bool     `json:"voter"` // in the catalog's group
	Tags     []string `json:"tags,omitempty"`
	Leads    int      `json:"leads"`
	Stores   int      `json:"stores"`
	Memory   uint64   `json:"memory"`
	Storage  uint64   `json:"storage"`
}

// GroupReport describes a shared group.
type GroupReport struct {
	ID       uint32           `json:"id"`
	Storage  api.Storage      `json:"storage"`
	Replicas int              `json:"replicas"`
	Streams  int              `json:"streams"`
	Settled  bool             `json:"settled"` // it has a leader, all members are current, and none is being replaced
	Cluster  *api.ClusterInfo `json:"cluster"`
}

// Report describes the nodes and groups.
func (c *Cluster) Report() (r Report) {
	if e := c.Engine(); e != nil {
		r.ID = e.Cluster()
	}
	census := c.census()
	c.withView(func(v *catalog.View) {
		r.Catalog = c.describeHome(v, catalogHome())
		for _, account := range v.Accounts() {
			count, _ := v.Totals(account)
			r.Streams += count
		}
		for _, n := range v.SortedNodes() {
			r.Nodes = append(r.Nodes, c.describeNode(v, n))
		}
		for _, g := range v.SortedGroups() {
			home, leader := catalog.Home{Group: g.ID}, census.leaders[g.ID]
			isSettled := leader != nil && g.Joining == 0 && len(leader.Voters) == len(g.Voters)
			for _, m := range g.Members() {
				isSettled = isSettled && leader.isCurrent(m) && census.members[streams.NodeOf(m)] != nil
			}
			r.Groups = append(r.Groups, GroupReport{g.ID, g.Storage, len(g.Voters), v.Count(home), isSettled, c.describeHome(v, home)})
		}
	})
	return r
}

func (c *Cluster) describeNode(v *catalog.View, n *catalog.Node) NodeReport {
	census := c.census()
	r := NodeReport{Name: n.Name, Peer: catalog.PeerID(n.ID), Self: n.ID == c.ID(), Tags: n.Tags}
	if p := census.members[n.ID]; p != nil {
		used := p.used()
		r.Online, r.Draining, r.Memory, r.Storage = true, p.Draining, uint64(used[api.StorageMemory]), uint64(used[api.StorageFile])
	}
	homes := []catalog.Home{homeAt(streams.MemoryGroup, n.ID), homeAt(streams.FileGroup, n.ID)}
	for id, g := range v.Groups {
		if slices.Contains(g.Voters, g.MemberOn(n.ID)) {
			homes, r.Voter = append(homes, catalog.Home{Group: id}), r.Voter || id == catalog.GroupID
		}
	}
	for _, home := range homes {
		if r.Stores += v.Count(home); census.leader(home) == n.ID {
			r.Leads += v.Count(home)
		}
	}
	return r
}

// Info describes the nodes of a stream, or returns nil if there is no such stream. Only its leader knows the lag.
func (c *Cluster) Info(account, name string) *api.ClusterInfo {
	s := c.Lookup(account, name)
	if s == nil {
		return nil
	}
	return fromView(c, func(v *catalog.View) *api.ClusterInfo {
		info := c.describeHome(v, s.Home)
		if s.Target != nil {
			info.Desired = &api.DesiredInfo{Created: s.Origin.Since, Name: info.Name, Origin: s.Origin.MoveOrigin}
			for _, node := range v.NodesOf(*s.Target) {
				info.Desired.Replicas = append(info.Desired.Replicas, api.DesiredPeer{Name: v.NodeName(node), Peer: catalog.PeerID(node)})
			}
		}
		return info
	})
}

func (c *Cluster) describeHome(v *catalog.View, home catalog.Home) *api.ClusterInfo {
	census, info := c.census(), &api.ClusterInfo{Name: c.settings.Load().Cluster}
	if node := census.leader(home); node != 0 {
		info.Leader = v.NodeName(node)
	}
	g := v.Groups[home.Group]
	if g == nil {
		return info
	}
	leader := cmp.Or(census.leaders[g.ID], new(replicaStatus))
	info.RaftGroup, info.LeaderSince = g.Name(), leader.Since
	var own streams.Status
	if r := c.leading(g.ID); r != nil {
		own = r.Status()
	}
	for _, id := range g.Members() {
		if id == leader.Member {
			continue
		}
		node, m := streams.NodeOf(id), findMember(own, id)
		isOnline := census.members[node] != nil
		p := api.PeerInfo{Name: v.NodeName(node), Peer: catalog.PeerID(node), Current: isOnline && leader.isCurrent(id), Offline: !isOnline, Lag: m.Lag}
		if !m.Heard.IsZero() {
			p.Active = time.Since(m.Heard)
		}
		info.Replicas = append(info.Replicas, p)
	}
	slices.SortFunc(info.Replicas, func(a, b api.PeerInfo) int { return cmp.Compare(a.Name, b.Name) })
	return info
}

// Health returns nil if the catalog has a leader and all replicas of this node are current. A rolling restart can
// then stop the next node.
func (c *Cluster) Health() error {
	if err := c.waiting.Load(); err != nil {
		return *err
	}
	if c.Engine() == nil || c.ctx.Err() != nil {
		return errNotOpen
	}
	if err := cmp.Or(c.Engine().Err(), c.viewErr()); err != nil {
		return err
	}
	return fromView(c, func(v *catalog.View) error {
		if g := v.Groups[catalog.GroupID]; g == nil || g.MemberOn(c.ID()) == 0 || c.giveWay(v) != nil {
			return errNoCatalog
		}
		for _, g := range v.SortedGroups() {
			if g.ID != catalog.GroupID && v.Count(catalog.Home{Group: g.ID}) == 0 {
				continue
			}
			if c.isAboutToVote(v, g) {
				return fmt.Errorf("stream group %s: this store has no vote yet", g.Name())
			}
			if m := g.MemberOn(c.ID()); m != 0 {
				if err := c.checkReplica(g, m); err != nil {
					return fmt.Errorf("stream group %s: %w", g.Name(), err)
				}
			}
		}
		return nil
	})
}

func (c *Cluster) checkReplica(g *catalog.Group, m streams.MemberID) error {
	r, leader := c.replica(g.ID), c.census().leaders[g.ID]
	if r == nil {
		return errors.New("the replica has not started")
	}
	switch s := r.Status(); {
	case s.Failed != nil || s.Repairing != nil:
		return cmp.Or(s.Failed, s.Repairing)
	case leader == nil:
		return errors.New("there is no leader")
	case s.Leader == 0 || !leader.isCurrent(m) || slices.Contains(g.Voters, m) && !findMember(s, m).Voter:
		return errors.New("the replica is catching up")
	}
	return nil
}

// isAboutToVote reports whether a group still counts on this server's lost store, or lacks its vote.
func (c *Cluster) isAboutToVote(v *catalog.View, g *catalog.Group) bool {
	census, n := c.census(), v.Nodes[c.ID()]
	if n == nil || n.Removed {
		return false
	}
	isLostStore := func(m streams.MemberID) bool {
		return census.members[streams.NodeOf(m)] == nil && v.NodeName(streams.NodeOf(m)) == n.Name
	}
	return slices.ContainsFunc(g.Voters, isLostStore) || isLostStore(g.Leaving) ||
		len(g.Voters) < catalog.MaxVoters && slices.Contains(g.Learners, g.MemberOn(n.ID))
}

package catalog

import (
	"slices"

	"shoal/streams/api"
)

// Joiner is a node that asks for its place in the cluster.
type Joiner struct {
	Node      Node
	Started   bool     // the first request of its process, which undoes a removal
	Failed    MemberID // its replica of the catalog, if that has failed
	Dissolved []string // the clusters that it knows to have given way
}

// FirstMember returns the member with which a node founds a catalog.
func FirstMember(founder NodeID) MemberID { return founder | 1 }

// Join records a node and makes it a member of the catalog's group. The first joiner must be the founder.
func (v *View) Join(j Joiner) (step Step) {
	meta := v.Meta
	meta.Absorbed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(meta.Absorbed, j.Dissolved))))
	if len(meta.Absorbed) > len(v.Meta.Absorbed) {
		step.Change = append(step.Change, Record{Meta: &meta})
	}
	n, old := &j.Node, v.Nodes[j.Node.ID]
	if n.Removed = old != nil && old.Removed && !j.Started; !n.Equal(old) || n.Removed != old.Removed {
		step.Change = append(step.Change, Record{Node: n})
	}
	g := v.Groups[GroupID]
	if g == nil {
		first := []MemberID{FirstMember(n.ID)}
		step.Change = append(step.Change, Record{Group: &Group{ID: GroupID, Founders: first, Voters: first, Serial: 1}})
	} else if m := g.MemberOn(n.ID); (m == 0 || m == j.Failed) && g.Serial < maxSerial {
		g = g.without(m)
		g.Learners = append(g.Learners, g.newMember(n.ID))
		step.Change, step.Text = append(step.Change, Record{Group: g}), "Node "+n.Name+" joins the stream cluster"
	}
	return step
}

// RemoveNode marks a node, so that its replicas are replaced at once. Among nodes of one name, it prefers one
// that is offline.
func (p *Planner) RemoveNode(peer string) (Step, *api.Error) {
	var ids []NodeID
	for _, n := range p.SortedNodes() {
		ids = append(ids, n.ID)
	}
	slices.SortStableFunc(ids, func(a, b NodeID) int { return rank(p.NodeStates[a].Online) - rank(p.NodeStates[b].Online) })
	id := p.Find(ids, peer)
	if id == 0 {
		return Step{}, api.CodeServerNotMember.Err()
	}
	n := *p.Nodes[id]
	n.Removed = true
	return Step{Change: Change{{Node: &n}}, Text: "Node " + n.Name + " is removed from the stream cluster; its replicas go to other nodes"}, nil
}

// Dissolve ends the cluster, so that its nodes join another one. The change is empty if the cluster has had a
// stream, unless force is set and the cluster never had a second node: such streams are local, and can be adopted.
func (v *View) Dissolve(force bool) Change {
	if g := v.Groups[GroupID]; g == nil || v.Meta.Used && !(force && g.Serial == 1) {
		return nil
	}
	meta := v.Meta
	meta.Dissolved = true
	return Change{{Meta: &meta}}
}

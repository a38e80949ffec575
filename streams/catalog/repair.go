package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"shoal/streams/api"
)

const (
	minCatalogVoters = 3                // unless an operator removes nodes
	joinPatience     = 30 * time.Second // with a newcomer that is offline or has failed
	emptyLifetime    = 2 * time.Minute  // of a group without streams
)

// Repair returns the next step that restores replicas or removes what is no longer needed, or nil.
func (p *Planner) Repair() *Step {
	for _, g := range p.SortedGroups() {
		var step *Step
		switch state := p.GroupStates[g.ID]; {
		case g.ID != GroupID && p.Count(Home{Group: g.ID}) == 0 && state.EmptyFor >= emptyLifetime:
			step = p.deleteGroup(g)
		case state.Leader == 0: // only a majority can change the members
		case g.Joining != 0:
			step = p.finishChange(g)
		case g.ID == GroupID:
			step = p.repairCatalog(g)
		default:
			step = p.repairGroup(g)
		}
		if step != nil {
			return step
		}
	}
	for _, n := range p.SortedNodes() {
		if p.IsGone(n.ID) {
			if step := p.clearNode(n); step != nil {
				return step
			}
		}
	}
	return nil
}

func groupStep(g *Group, format string, args ...any) *Step {
	return &Step{Change: Change{{Group: g}}, Text: "Stream group " + g.Name() + ": " + fmt.Sprintf(format, args...)}
}

func (p *Planner) memberName(m MemberID) string { return p.NodeName(nodeOf(m)) }

func (p *Planner) deleteGroup(g *Group) *Step {
	meta := p.Meta
	meta.LastGroup = p.lastGroup()
	step, home := groupStep(g, "deleted, because it has no streams"), Home{Group: g.ID}
	step.Change = Change{{Meta: &meta}, {Group: g, remove: true}}
	for _, name := range p.NamesAt(home) {
		for _, t := range p.Tombstones(home, name) {
			step.Change = append(step.Change, t.Forget()...)
		}
	}
	return step
}

// finishChange ends a change of members when all show its result, or when the newcomer does not arrive.
func (p *Planner) finishChange(g *Group) *Step {
	state, node := p.GroupStates[g.ID], p.NodeStates[nodeOf(g.Joining)]
	hasLeft, next := !slices.Contains(state.Members, g.Leaving), *g
	next.Joining, next.Leaving = 0, 0
	if hasLeft && slices.Contains(state.Voters, g.Joining) {
		return groupStep(&next, "the replica on %s has caught up and votes", p.memberName(g.Joining))
	}
	isBroken := state.Age >= joinPatience && (node.Full || slices.Contains(state.Failed, g.Joining))
	if !isBroken && !p.IsGone(nodeOf(g.Joining)) && (node.Online || node.For < joinPatience) {
		return nil
	}
	if back := g.without(g.Joining); !hasLeft && back.MemberOn(nodeOf(g.Leaving)) == 0 {
		back.Voters = append(back.Voters, g.Leaving)
		next = *back
	}
	return groupStep(&next, "gave up waiting for the new replica on %s", p.memberName(g.Joining))
}

func (p *Planner) repairGroup(g *Group) *Step {
	for _, m := range g.Voters {
		reason := p.whyGone(nodeOf(m))
		if slices.Contains(p.GroupStates[g.ID].Failed, m) {
			reason = cmp.Or(reason, "it has failed")
		}
		if reason == "" {
			continue
		}
		if node := p.searchFor(g).spare(g, m, p.isAvailable); node != 0 {
			return p.replace(g, m, node, reason)
		}
	}
	return nil
}

// replace begins a change of members. The newcomer is the node's learner, if it has one.
func (p *Planner) replace(g *Group, old MemberID, node NodeID, reason string) *Step {
	g = g.without(old)
	newcomer := g.MemberOn(node)
	if g = g.without(newcomer); newcomer == 0 {
		newcomer = g.newMember(node)
	}
	g.Voters, g.Joining, g.Leaving = append(g.Voters, newcomer), newcomer, old
	if old == 0 {
		return &Step{Change: Change{{Group: g}}}
	}
	return groupStep(g, "a replica on %s replaces the one on %s, because %s", p.NodeName(node), p.memberName(old), reason)
}

func (p *Planner) repairCatalog(g *Group) *Step {
	for _, m := range g.Voters {
		if reason := p.whyGone(nodeOf(m)); reason != "" {
			if node := p.nextVoter(g, m); node != 0 {
				return p.replace(g, m, node, reason)
			}
			// Every node has a copy of the catalog, so a dead voter adds nothing and only enlarges the majority.
			n := p.Nodes[nodeOf(m)]
			if (len(g.Voters) > minCatalogVoters || n == nil || n.Removed) && p.hasMajority(others(g, m)) {
				return groupStep(g.without(m), "%s no longer votes, because %s", p.memberName(m), reason)
			}
		}
	}
	if len(g.Voters) < MaxVoters {
		if node := p.nextVoter(g, 0); node != 0 {
			return p.replace(g, 0, node, "")
		}
	}
	for _, m := range g.Learners {
		if !p.NodeStates[nodeOf(m)].Online && p.IsGone(nodeOf(m)) {
			return &Step{Change: Change{{Group: g.without(m)}}}
		}
	}
	return nil
}

// nextVoter returns the node of a learner that can replace old, or 0. It prefers a zone that has no voter.
func (p *Planner) nextVoter(g *Group, old MemberID) (first NodeID) {
	s := search{Planner: p}
	for _, m := range g.Learners {
		if node := nodeOf(m); p.isAvailable(node) && !slices.Contains(p.GroupStates[g.ID].Failed, m) {
			if s.isApart(node, others(g, old)) {
				return node
			}
			first = cmp.Or(first, node)
		}
	}
	return first
}

// clearNode moves the local streams off a node that is removed but online, one at a time. It forgets a node that
// is offline and stores nothing.
func (p *Planner) clearNode(n *Node) *Step {
	isOnline := p.NodeStates[n.ID].Online
	isNeeded := isOnline
	for _, storage := range [...]api.Storage{api.StorageFile, api.StorageMemory} {
		home := localHome(n.ID, storage)
		isNeeded = isNeeded || p.Count(home) > 0
		if isOnline {
			if step := p.evacuate(home); step != nil {
				return step
			}
		}
	}
	for _, g := range p.Groups {
		isNeeded = isNeeded || g.MemberOn(n.ID) != 0 || nodeOf(g.Leaving) == n.ID
	}
	if isNeeded {
		return nil
	}
	return &Step{Change: Change{{Node: n, remove: true}}, Text: fmt.Sprintf("Node %s (%s) is gone, and no stream needs it any more", n.Name, PeerID(n.ID))}
}

func (p *Planner) evacuate(home Home) *Step {
	for _, name := range p.NamesAt(home) {
		if s := p.Stream(name); s != nil && s.Home == home {
			if s.Target != nil {
				return nil
			}
			if change, err := p.startMove(*s, s.Config, home.Node); err == nil {
				return &Step{Change: change}
			}
		}
	}
	return nil
}

// Warnings describes what the cluster cannot repair by itself.
func (p *Planner) Warnings() (texts []string) {
	for _, n := range p.SortedNodes() {
		if count := p.Count(Home{0, n.ID}) + p.Count(Home{1, n.ID}); count > 0 && !p.NodeStates[n.ID].Online && p.IsGone(n.ID) {
			texts = append(texts, fmt.Sprintf("Streams with one replica are offline, because node %s (%s) is gone; bring back its store, or delete them", n.Name, PeerID(n.ID)))
		}
	}
	for _, g := range p.SortedGroups() {
		nodes := others(g, 0)
		switch i := slices.IndexFunc(nodes, p.IsGone); {
		case i < 0 || p.Count(Home{Group: g.ID}) == 0:
		case !p.hasMajority(nodes):
			texts = append(texts, fmt.Sprintf("Stream group %s has lost its majority; bring back its nodes, or delete its streams", g.Name()))
		case g.Joining == 0 && p.GroupStates[g.ID].Leader != 0:
			texts = append(texts, fmt.Sprintf("Stream group %s: no node can replace %s; add a node that fits the placement", g.Name(), p.NodeName(nodes[i])))
		}
	}
	return texts
}

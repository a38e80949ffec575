package catalog

import (
	"slices"
	"time"
)

// steadyAfter is the time for which a node must be online before balancing gives it work.
const steadyAfter = 30 * time.Second

func (p *Planner) isSteady(id NodeID) bool {
	return p.isAvailable(id) && p.NodeStates[id].For >= steadyAfter
}

// Balance returns a step that spreads replicas or leaders more evenly, or nil. Each step narrows a difference of
// at least two, so balancing comes to an end.
func (p *Planner) Balance() *Step {
	var calm []*Group
	isChanging := false
	for _, g := range p.SortedGroups() {
		isChanging = isChanging || g.Joining != 0
		state := p.GroupStates[g.ID]
		if g.Joining == 0 && state.Leader != 0 && !state.Pinned && len(state.Failed) == 0 && p.Count(Home{Group: g.ID}) > 0 {
			calm = append(calm, g)
		}
	}
	if step := p.balanceLeaders(calm); step != nil || isChanging {
		return step
	}
	return p.balanceReplicas(calm)
}

func (p *Planner) balanceLeaders(groups []*Group) (step *Step) {
	loads, best := p.loads(), 1
	for _, g := range groups {
		from := p.GroupStates[g.ID].Leader
		for _, m := range g.Voters {
			if to := nodeOf(m); loads[from].leads-loads[to].leads > best && p.isSteady(to) && slices.Contains(p.GroupStates[g.ID].Voters, m) {
				best, step = loads[from].leads-loads[to].leads, &Step{Group: g.ID, Leader: to}
			}
		}
	}
	return step
}

func (p *Planner) balanceReplicas(groups []*Group) (step *Step) {
	best := 1
	for _, g := range groups {
		if slices.ContainsFunc(others(g, 0), func(id NodeID) bool { return !p.isSteady(id) }) {
			continue
		}
		s := p.searchFor(g)
		for _, m := range g.Voters {
			from := nodeOf(m)
			switch to := s.spare(g, m, func(id NodeID) bool { return id != from && p.isSteady(id) }); {
			case to == 0:
			case !s.matches(p.Nodes[from]) || !s.isApart(from, others(g, m)):
				return p.replace(g, m, to, "it no longer fits the placement")
			case s.groupsOn(from)-s.groupsOn(to) > best:
				best, step = s.groupsOn(from)-s.groupsOn(to), p.replace(g, m, to, "that spreads the load")
			}
		}
	}
	return step
}

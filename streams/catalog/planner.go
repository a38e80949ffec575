package catalog

import (
	"time"

	"shoal/streams/api"
)

// Planner makes decisions from a view and from conditions that the catalog does not store. It modifies neither.
type Planner struct {
	*View
	Now          time.Time
	UniqueTag    string // the members of a group have different tags with this prefix
	ReplaceAfter time.Duration
	NodeStates   map[NodeID]NodeState
	GroupStates  map[uint32]GroupState
}

// NodeState is the condition of a node.
type NodeState struct {
	Online   bool
	For      time.Duration // since Online changed
	Draining bool
	Full     bool     // its disk
	Used     [2]int64 // bytes by api.Storage
	Kept     []Name   // local streams that conflict with the catalog
}

// GroupState is the condition of a shared group.
type GroupState struct {
	Leader   NodeID     // 0 if there is none
	Members  []MemberID // according to the leader
	Voters   []MemberID // those that all working members show as voters
	Failed   []MemberID
	Bytes    int64
	Pinned   bool          // an operator has chosen the leader recently
	Age      time.Duration // since the record changed
	EmptyFor time.Duration // since it last had a stream
}

// Step is a decision, with a line for the log.
type Step struct {
	Change Change
	Text   string

	// If Leader is not 0, that node should lead Group.
	Group  uint32
	Leader NodeID
}

// IsGone reports whether the replicas of a node should be replaced.
func (p *Planner) IsGone(id NodeID) bool { return p.whyGone(id) != "" }

func (p *Planner) whyGone(id NodeID) string {
	n, state := p.Nodes[id], p.NodeStates[id]
	switch {
	case n == nil || n.Removed:
		return "it was removed"
	case state.Online:
		return ""
	case state.For >= p.ReplaceAfter:
		return "it has been offline for " + p.ReplaceAfter.String()
	}
	for _, other := range p.Nodes {
		if other.Name == n.Name && p.NodeStates[other.ID].Online {
			return "it came back without its store"
		}
	}
	return ""
}

// isAvailable reports whether a node can take on work now.
func (p *Planner) isAvailable(id NodeID) bool {
	state := p.NodeStates[id]
	return state.Online && !state.Draining && !state.Full && !p.IsGone(id)
}

// load is what the catalog has assigned to a node.
type load struct {
	groups, leads int // shared groups, except the catalog's
	reserved      [2]int64
}

func (p *Planner) loads() map[NodeID]load {
	loads := make(map[NodeID]load, len(p.Nodes))
	for id := range p.Nodes {
		var l load
		for storage := range l.reserved {
			l.reserved[storage] = p.contents(localHome(id, api.Storage(storage))).reserved
		}
		loads[id] = l
	}
	for id, g := range p.Groups {
		if id == GroupID {
			continue
		}
		leader := p.GroupStates[id].Leader
		if leader == 0 { // probably a new group
			leader = nodeOf(g.Founders[0])
		}
		for _, m := range g.Voters {
			l := loads[nodeOf(m)]
			l.groups++
			l.leads += rank(nodeOf(m) == leader)
			l.reserved[g.Storage] += p.contents(Home{Group: id}).reserved
			loads[nodeOf(m)] = l
		}
	}
	return loads
}

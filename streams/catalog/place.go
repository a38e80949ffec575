package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"shoal/streams/api"
)

// startTime is the time that a new group may take to elect its leader.
const startTime = 5 * time.Second

// maxGroups is the number of groups at which a node founds no further one for a placement. Clients can invent any
// number of placements, and each group costs heartbeats until some time after its last stream.
const maxGroups = 128

// reservation returns the bytes that each replica of a stream reserves. The cap keeps sums from overflowing.
func reservation(config *api.StreamConfig) int64 { return min(max(config.MaxBytes, 0), 1<<50) }

// search finds nodes for replicas, and remembers why it has refused others.
type search struct {
	*Planner
	loads     map[NodeID]load
	storage   api.Storage
	placement *api.Placement
	size      int64
	exclude   NodeID
	current   []NodeID // the nodes that have reserved the space already

	missing, excluded           map[string]bool // tags
	offline, noSpace, notUnique bool
	crowded                     bool
}

func (p *Planner) newSearch(storage api.Storage, placement *api.Placement, size int64) *search {
	return &search{Planner: p, loads: p.loads(), storage: storage, placement: placement, size: size, missing: map[string]bool{}, excluded: map[string]bool{}}
}

func (s *search) err() *api.Error {
	tags := func(set map[string]bool) string {
		return " ['" + strings.Join(slices.Sorted(maps.Keys(set)), "', '") + "']"
	}
	text := "no suitable peers for placement"
	add := func(applies bool, reason string) {
		if applies {
			text += ", " + reason
		}
	}
	add(s.offline, "peer offline")
	add(s.noSpace, "insufficient storage")
	add(s.notUnique, "server tag not unique")
	add(s.crowded, "too many different placements")
	add(len(s.missing) > 0, "tags not matched"+tags(s.missing))
	add(len(s.excluded) > 0, "tags excluded"+tags(s.excluded))
	return api.CodeNoPeers.Err(text)
}

func tagsOf(p *api.Placement) (tags []string) {
	if p != nil {
		for _, tag := range p.Tags {
			tags = append(tags, strings.ToLower(tag))
		}
	}
	return tags
}

func samePlacement(a, b *api.Placement) bool {
	if a == nil || b == nil {
		return a == b
	}
	normal := func(p *api.Placement) []string { return slices.Compact(slices.Sorted(slices.Values(tagsOf(p)))) }
	return a.Cluster == b.Cluster && slices.Equal(normal(a), normal(b))
}

// matches reports whether a node has the cluster and the tags that the placement asks for.
func (s *search) matches(n *Node) bool {
	if p := s.placement; p != nil && p.Cluster != "" && p.Cluster != n.Cluster {
		return false
	}
	for _, tag := range tagsOf(s.placement) {
		tag, negated := strings.CutPrefix(tag, "!")
		switch has := slices.ContainsFunc(n.Tags, func(t string) bool { return strings.EqualFold(t, tag) }); {
		case has && negated:
			s.excluded[tag] = true
			return false
		case !has && !negated:
			s.missing[tag] = true
			return false
		}
	}
	return true
}

func (s *search) hasSpace(n *Node) bool {
	limit, taken := n.Limits[s.storage], max(s.loads[n.ID].reserved[s.storage], s.NodeStates[n.ID].Used[s.storage])
	return limit < 0 || limit > 0 && (s.size == 0 || s.size <= limit-taken) || slices.Contains(s.current, n.ID)
}

// candidates returns the nodes that may store a replica, online or not.
func (s *search) candidates() (nodes []NodeID) {
	for _, n := range s.SortedNodes() {
		switch {
		case n.Removed || n.ID == s.exclude || !s.matches(n):
		case s.IsGone(n.ID):
			s.offline = true
		case !s.hasSpace(n):
			s.noSpace = true
		default:
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// zone returns the first of the tags that has the prefix UniqueTag.
func (p *Planner) zone(tags []string) string {
	for _, tag := range tags {
		if tag = strings.ToLower(tag); strings.HasPrefix(tag, strings.ToLower(p.UniqueTag)) {
			return tag
		}
	}
	return ""
}

// isApart reports whether a node may share a group with the others. A placement that names a zone lifts the rule
// of UniqueTag.
func (s *search) isApart(id NodeID, others []NodeID) bool {
	if slices.Contains(others, id) {
		return false
	}
	if s.UniqueTag == "" || s.zone(tagsOf(s.placement)) != "" {
		return true
	}
	zone := s.zone(s.Nodes[id].Tags)
	return zone != "" && !slices.ContainsFunc(others, func(o NodeID) bool { return s.Nodes[o] != nil && s.zone(s.Nodes[o].Tags) == zone })
}

// sort puts the best nodes first: those that can work, then those that have the stream, then the least busy.
func (s *search) sort(nodes []NodeID, busy func(NodeID) int) {
	slices.SortStableFunc(nodes, func(a, b NodeID) int {
		return cmp.Or(
			rank(s.NodeStates[b].Online)-rank(s.NodeStates[a].Online),
			rank(s.isAvailable(b))-rank(s.isAvailable(a)),
			rank(slices.Contains(s.current, b))-rank(slices.Contains(s.current, a)),
			busy(a)-busy(b),
		)
	})
}

func (s *search) groupsOn(id NodeID) int { return s.loads[id].groups }

func (p *Planner) countOffline(nodes []NodeID) (n int) {
	for _, id := range nodes {
		n += rank(!p.NodeStates[id].Online)
	}
	return n
}

func (p *Planner) hasMajority(nodes []NodeID) bool { return 2*p.countOffline(nodes) < len(nodes) }

// place finds a home for a stream that avoids the node exclude. The change creates the home's group if it is new.
func (p *Planner) place(account string, config *api.StreamConfig, exclude NodeID) (Home, Change, *api.Error) {
	s, name := p.newSearch(config.Storage, config.Placement, reservation(config)), Name{account, config.Name}
	s.exclude = exclude
	if old := p.Stream(name); old != nil {
		for _, home := range old.Homes() {
			s.current = append(s.current, p.NodesOf(home)...)
		}
	}
	nodes := s.candidates()
	if config.Replicas > 1 {
		return s.placeShared(nodes, config.Replicas)
	}
	nodes = slices.DeleteFunc(nodes, func(id NodeID) bool { return slices.Contains(p.NodeStates[id].Kept, name) })
	s.sort(nodes, func(id NodeID) int { return p.Count(localHome(id, config.Storage)) })
	if len(nodes) == 0 || !p.NodeStates[nodes[0]].Online {
		s.offline = s.offline || len(nodes) > 0
		return Home{}, nil, s.err()
	}
	return localHome(nodes[0], config.Storage), nil, nil
}

// placeShared prefers a new group until there are as many of the kind as nodes, so that each node can lead one.
func (s *search) placeShared(nodes []NodeID, replicas int) (Home, Change, *api.Error) {
	best, ofKind := s.bestGroup(nodes, replicas)
	founders := s.founders(nodes, replicas)
	if best.Group != 0 {
		isWanted := ofKind < len(nodes) && s.Count(best) > 0 || ofKind < 2*len(nodes) && s.countOffline(s.NodesOf(best)) > 0
		if !isWanted || founders == nil || s.countOffline(founders) > 0 {
			return best, nil, nil
		}
	}
	if founders == nil {
		return Home{}, nil, s.err()
	}
	g := &Group{ID: s.lastGroup() + 1, Storage: s.storage, Placement: s.placement}
	for _, id := range founders {
		g.Voters = append(g.Voters, g.newMember(id))
	}
	g.Founders = g.Voters
	return Home{Group: g.ID}, Change{{Group: g}}, nil
}

func (v *View) lastGroup() uint32 {
	last := max(v.Meta.LastGroup, GroupID)
	for id := range v.Groups {
		last = max(last, id)
	}
	return last
}

// bestGroup returns the best group that uses only the nodes, if any, and the number of groups of its kind.
func (s *search) bestGroup(nodes []NodeID, replicas int) (best Home, ofKind int) {
	var bestCost []int
	for _, g := range s.SortedGroups() {
		if g.ID == GroupID || len(g.Voters) != replicas || g.Storage != s.storage || !samePlacement(g.Placement, s.placement) {
			continue
		}
		ofKind++
		home, state := Home{Group: g.ID}, s.GroupStates[g.ID]
		members := s.NodesOf(home)
		fits := s.hasMajority(members) && (state.Leader != 0 || state.Age < startTime)
		for i, id := range members {
			fits = fits && slices.Contains(nodes, id) && s.isApart(id, members[:i])
		}
		if cost := []int{s.countOffline(members), s.Count(home)}; fits && (bestCost == nil || slices.Compare(cost, bestCost) < 0) {
			best, bestCost = home, cost
		}
	}
	return best, ofKind
}

// founders returns the nodes for a new group with its leader first, or nil. A minority of them may be offline.
func (s *search) founders(nodes []NodeID, replicas int) (chosen []NodeID) {
	s.sort(nodes, s.groupsOn)
	s.sort(nodes, func(id NodeID) int { return s.loads[id].leads })
	for i := 0; i < len(nodes) && len(chosen) < replicas; i++ {
		if s.placement != nil && s.groupsOn(nodes[i]) >= maxGroups {
			s.crowded = true
		} else if !s.isApart(nodes[i], chosen) {
			s.notUnique = true
		} else if chosen = append(chosen, nodes[i]); len(chosen) == 1 {
			// Each node will lead a group, so an even spread of the followers gives all the same number of replicas.
			s.sort(nodes[i+1:], func(id NodeID) int { return s.loads[id].groups - s.loads[id].leads })
		}
	}
	if len(chosen) < replicas {
		return nil
	}
	if !s.hasMajority(chosen) {
		s.offline = true
		return nil
	}
	return chosen
}

// searchFor returns a search for a new member of g.
func (p *Planner) searchFor(g *Group) *search {
	s := p.newSearch(g.Storage, g.Placement, max(p.contents(Home{Group: g.ID}).reserved, p.GroupStates[g.ID].Bytes))
	s.current = p.NodesOf(Home{Group: g.ID})
	return s
}

// others returns the nodes of a group's voters except old.
func others(g *Group, old MemberID) (nodes []NodeID) {
	for _, m := range g.without(old).Voters {
		nodes = append(nodes, nodeOf(m))
	}
	return nodes
}

// spare returns the best accepted node that can take the place of the member old, or 0.
func (s *search) spare(g *Group, old MemberID, accept func(NodeID) bool) NodeID {
	staying := others(g, old)
	nodes := slices.DeleteFunc(s.candidates(), func(id NodeID) bool { return !accept(id) || !s.isApart(id, staying) })
	if s.sort(nodes, s.groupsOn); len(nodes) == 0 || g.Serial == maxSerial {
		return 0
	}
	return nodes[0]
}

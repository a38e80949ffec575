package cluster

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// balanceInterval is the least time between two steps that only balance.
const balanceInterval = 5 * time.Second

// governor is what the catalog's leader remembers. A new leader starts afresh: it may have been cut off itself, so
// its earlier observations prove nothing about other nodes.
type governor struct {
	turn turn // held from a decision until its commit; guards the fields below

	stream   *streams.Stream // identifies the leadership
	offline  map[NodeID]time.Time
	groups   map[uint32]groupTimes
	balanced time.Time
	warned   []string
	missed   map[NodeID]bool // the log says that they are offline
}

type groupTimes struct {
	record           *catalog.Group
	changed, emptied time.Time
}

// decision is the result of decide.
type decision struct {
	Seq     uint64 `json:"seq"` // of the catalog afterwards
	Changed bool   `json:"changed,omitempty"`
}

// decide runs plan on the catalog's leader and commits its change. A result without a change is confirmed by a
// majority too, because this node may have lost the lead.
func (c *Cluster) decide(ctx context.Context, plan func(*catalog.Planner) (catalog.Step, *api.Error)) (decision, *api.Error) {
	s := c.catalogHandle()
	d, err := c.commit(ctx, plan)
	if !d.Changed && !isUnavailable(err) && (s == nil || s.Replica().Sync(ctx) != nil || !s.IsLeader()) {
		return d, unavailable()
	}
	return d, err
}

func (c *Cluster) commit(ctx context.Context, plan func(*catalog.Planner) (catalog.Step, *api.Error)) (d decision, err *api.Error) {
	if c.governor.turn.take(ctx) != nil {
		return d, unavailable()
	}
	defer c.governor.turn.release()
	s := c.catalogHandle()
	if s == nil || !s.IsLeader() || c.refresh(ctx) != nil {
		return d, unavailable()
	}
	var step catalog.Step
	var entries []catalog.Entry
	c.withView(func(v *catalog.View) {
		if d.Seq = v.Seq; v.Meta.Dissolved {
			err = unavailable()
		} else if step, err = plan(c.planner(v, s)); err == nil {
			var invalid error
			if entries, invalid = v.Encode(step.Change); invalid != nil {
				err = api.CodeBadRequest.Err()
			}
		}
	})
	if err != nil || len(entries) == 0 {
		return d, err
	}
	if err := c.writeCatalog(ctx, s, d.Seq, entries); err != nil {
		return d, err
	}
	if step.Text != "" {
		c.log.Info(step.Text)
	}
	c.refresh(ctx) // the next decision tries again
	return decision{d.Seq + uint64(len(entries)), true}, nil
}

// planner adds the condition of the nodes and groups to a view. The caller has the turn.
func (c *Cluster) planner(v *catalog.View, s *streams.Stream) *catalog.Planner {
	g, settings, census, now := &c.governor, c.settings.Load(), c.census(), time.Now()
	if g.stream != s {
		g.stream, g.balanced, g.warned = s, now, nil
		g.offline, g.groups, g.missed = map[NodeID]time.Time{}, map[uint32]groupTimes{}, map[NodeID]bool{}
	}
	p := &catalog.Planner{
		View: v, Now: now.UTC(), UniqueTag: settings.UniqueTag, ReplaceAfter: settings.ReplaceAfter,
		NodeStates: make(map[NodeID]catalog.NodeState, len(v.Nodes)), GroupStates: make(map[uint32]catalog.GroupState, len(v.Groups)),
	}
	maps.DeleteFunc(g.offline, func(id NodeID, _ time.Time) bool {
		return v.Nodes[id] == nil || census.members[id] != nil
	})
	maps.DeleteFunc(g.groups, func(id uint32, _ groupTimes) bool { return v.Groups[id] == nil })
	for id := range v.Nodes {
		if n := census.members[id]; n != nil {
			isFull := slices.ContainsFunc(n.Replicas, func(r replicaStatus) bool { return r.Full })
			p.NodeStates[id] = catalog.NodeState{Online: true, For: now.Sub(n.since), Draining: n.Draining, Full: isFull, Used: n.used(), Kept: n.Kept}
		} else {
			g.offline[id] = cmp.Or(g.offline[id], now)
			p.NodeStates[id] = catalog.NodeState{For: now.Sub(g.offline[id])}
		}
	}
	for id, record := range v.Groups {
		times, state := g.groups[id], census.groupState(record)
		if times.record == nil || v.Count(catalog.Home{Group: id}) > 0 {
			times.emptied = now
		}
		if times.record != record {
			times.record, times.changed = record, now
		}
		state.Age, state.EmptyFor = now.Sub(times.changed), now.Sub(times.emptied)
		g.groups[id], p.GroupStates[id] = times, state
	}
	return p
}

func (n *census) groupState(g *catalog.Group) (s catalog.GroupState) {
	if leader := n.leaders[g.ID]; leader != nil {
		s = catalog.GroupState{Leader: streams.NodeOf(leader.Member), Members: leader.Members, Voters: slices.Clone(leader.Voters), Bytes: leader.Bytes}
	}
	for i, m := range g.Members() {
		p := n.members[streams.NodeOf(m)]
		if p == nil {
			continue
		}
		r := p.replica(g.ID)
		if s.Pinned = s.Pinned || r.Pinned; r.Member == m && r.Failed {
			s.Failed = append(s.Failed, m)
		} else if i < len(g.Voters) && !r.Full { // a full disk may not take the change
			s.Voters = slices.DeleteFunc(s.Voters, func(voter streams.MemberID) bool { return !slices.Contains(r.Voters, voter) })
		}
	}
	return s
}

// govern takes one step that nobody has asked for. Its commit is the event for the next one.
func (c *Cluster) govern() {
	if c.leading(catalog.GroupID) == nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, stepTimeout)
	defer cancel()
	var step *catalog.Step
	var warnings, notices []string
	c.commit(ctx, func(p *catalog.Planner) (catalog.Step, *api.Error) {
		if step = cmp.Or(c.giveWay(p.View), p.Repair()); step == nil {
			g := &c.governor
			if warnings, notices = g.news(p); time.Since(g.balanced) >= balanceInterval {
				step, g.balanced = p.Balance(), time.Now()
			}
		}
		return *cmp.Or(step, new(catalog.Step)), nil
	})
	for _, text := range warnings {
		c.log.Warn(text)
	}
	for _, text := range notices {
		c.log.Info(text)
	}
	if step != nil && step.Leader != 0 {
		askFor := stepDownRequest{Group: step.Group, To: step.Leader}
		ask[nothing](ctx, c, c.leaderOf(catalog.Home{Group: step.Group}), methodStepDown, askFor) // the next step tries again
	}
}

// news returns the lines that the log does not have yet.
func (g *governor) news(p *catalog.Planner) (warnings, notices []string) {
	maps.DeleteFunc(g.missed, func(id NodeID, _ bool) bool { return p.Nodes[id] == nil })
	for id, n := range p.Nodes {
		switch state := p.NodeStates[id]; {
		case !state.Online && state.For >= silenceLimit && !g.missed[id] && !p.IsGone(id):
			g.missed[id] = true
			warnings = append(warnings, "Node "+n.Name+" is offline; other nodes take over its replicas after "+p.ReplaceAfter.String())
		case state.Online && g.missed[id]:
			delete(g.missed, id)
			notices = append(notices, "Node "+n.Name+" is online again")
		}
	}
	all := p.Warnings()
	for _, text := range all {
		if !slices.Contains(g.warned, text) {
			warnings = append(warnings, text)
		}
	}
	g.warned = all
	return warnings, notices
}

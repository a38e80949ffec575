package command

import (
	"time"

	"shoal/command/console"
	"shoal/membership"
	"shoal/node/monitor"
)

// maxRTTMembers is the largest cluster for which all round-trip times are listed. Their number grows
// quadratically.
const maxRTTMembers = 32

// Clusterz implements [monitor.Source].
func (m *serverState) Clusterz() monitor.Clusterz {
	z := monitor.Clusterz{ServerID: m.node.ID(), ServerName: m.node.Name()}
	if m.settings().Node.Cluster.Port == 0 {
		return z
	}
	z.Cluster = m.node.ClusterName()
	cluster := m.node.Membership()
	if cluster == nil {
		return z
	}
	z.Gossip = gossipHealth(cluster.Health())
	members := cluster.Members()
	routed := m.routed()
	for _, member := range members {
		v := memberView(&member)
		v.HasRoute = member.Self || routed[member.ID]
		if member.IsLive() && len(members) <= maxRTTMembers {
			v.RTTs = roundTrips(cluster, &member, members)
		}
		z.Members = append(z.Members, v)
	}
	for _, p := range m.node.Degraded() {
		z.Degraded = append(z.Degraded, monitor.Pair{From: p.From, To: p.To, FromID: p.FromID, ToID: p.ToID, Since: p.Since.UTC()})
	}
	for _, d := range m.node.Drift() {
		z.Drift = append(z.Drift, monitor.Drift{What: d.Section, Values: d.Values})
	}
	return z
}

// routed reports, by server ID, which peers respond on a route.
func (m *serverState) routed() map[string]bool {
	ids := make(map[string]bool)
	for _, r := range m.node.Routes() {
		ids[r.RemoteID] = r.Silent.IsZero()
	}
	return ids
}

func memberView(m *membership.Member) monitor.Member {
	return monitor.Member{
		ID: m.ID, Name: m.Name, Self: m.Self,
		State: m.State.String(), Liveness: m.Liveness.String(), Since: m.Since.UTC(), Boot: m.Boot.UTC(),
		Incarnation: m.Incarnation, Cluster: m.Cluster, Version: m.Version,
		Gossip: m.Gossip, Route: m.Route, Client: m.Client, Monitor: m.Monitor,
		RTT: console.FormatRTT(m.RTT), Tags: m.Tags,
	}
}

// roundTrips returns the estimated round-trip times from one member to the other live members, in
// milliseconds.
func roundTrips(c *membership.Cluster, from *membership.Member, all []membership.Member) map[string]float64 {
	trips := make(map[string]float64)
	for _, to := range all {
		if to.ID == from.ID || !to.IsLive() {
			continue
		}
		if d, ok := c.RTT(from.ID, to.ID); ok {
			trips[to.Name] = float64(d.Round(time.Microsecond)) / float64(time.Millisecond)
		}
	}
	return trips
}

func gossipHealth(h membership.Health) *monitor.Gossip {
	return &monitor.Gossip{
		Score: h.Score, Joined: h.Joined, Alive: h.Alive, Suspect: h.Suspect, Failed: h.Failed, Left: h.Left,
		LastJoinError: h.LastJoinError, Repairs: h.Repairs, Stuck: h.Stuck, Stopped: h.Stopped, Refused: h.Refused,
		MembersRefused: h.MembersRefused, Unread: h.Undecoded, StreamOnly: h.StreamOnly, NoUDP: h.NoUDP, Encrypted: h.Encrypted,
	}
}

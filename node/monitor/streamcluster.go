package monitor

import (
	"errors"
	"slices"

	"shoal/node/jetstream"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/streams/link"
)

// ErrNotLeader is returned for [JszOptions.LeaderOnly] by the servers that do not lead the catalog.
var ErrNotLeader = errors.New("leader-only: this server does not lead the catalog of streams")

// MetaCluster describes the group of the catalog, which NATS tools call the meta group.
type MetaCluster struct {
	Name     string         `json:"name,omitempty"`
	Leader   string         `json:"leader,omitempty"`
	Peer     string         `json:"peer,omitempty"` // the leader's ID
	Replicas []api.PeerInfo `json:"replicas,omitempty"`
	Size     int            `json:"cluster_size"`
	Quorum   int            `json:"quorum_needed"` // of the voters, which are at most five
	Pending  int            `json:"pending"`       // always 0: the leader has no queue of API requests
}

// addCluster adds the catalog, and counts the raft groups of this server.
func (v *JetStreamVarz) addCluster(c *cluster.Cluster, name string) {
	r, voters := c.Report(), 0
	v.Meta = &MetaCluster{Name: name, Leader: r.Catalog.Leader, Replicas: r.Catalog.Replicas, Size: len(r.Nodes)}
	for _, n := range r.Nodes {
		if n.Voter {
			voters++
		}
		if n.Name == v.Meta.Leader && !slices.ContainsFunc(v.Meta.Replicas, func(p api.PeerInfo) bool { return p.Peer == n.Peer }) {
			v.Meta.Peer = n.Peer
		}
	}
	v.Meta.Quorum = voters/2 + 1
	for _, g := range r.Groups {
		if c.Engine().Replica(g.ID) != nil {
			v.Stats.HAAssets++
		}
	}
}

func leadsCatalog(js *jetstream.Service) bool {
	return js != nil && js.Cluster() != nil && js.Cluster().CatalogLeader() == js.Cluster().ID()
}

// clusterHealth checks the replicas of this server, or only that the catalog has a leader.
func clusterHealth(c *cluster.Cluster, catalogOnly bool) error {
	if c == nil || catalogOnly && c.CatalogLeader() != 0 {
		return nil
	}
	return c.Health()
}

// refusedLinks returns the peers that stay without a link until an operator acts.
func refusedLinks(c *cluster.Cluster) []link.Peer {
	if c == nil {
		return nil
	}
	return slices.DeleteFunc(c.Hub().Peers(), func(p link.Peer) bool {
		return p.Err != link.ErrOtherCluster && p.Err != link.ErrDuplicate && !errors.Is(p.Err, link.ErrRefused)
	})
}

// replicationView is the part of the dashboard about the whole cluster.
type replicationView struct {
	cluster.Condition
	Nodes []cluster.NodeReport `json:"nodes"`
}

func (s *samples) replication(c *cluster.Cluster) {
	if c == nil {
		return
	}
	r := c.Report()
	condition := r.Condition()
	var lag uint64
	for _, g := range r.Groups {
		for _, p := range g.Cluster.Replicas {
			if !p.Offline {
				lag = max(lag, p.Lag)
			}
		}
	}
	down := slices.DeleteFunc(c.Hub().Peers(), func(p link.Peer) bool { return p.Err == nil })
	s.gauge("catalog_has_leader", "Whether streams can be created, changed and deleted.", boolValue(condition.CatalogLeader != ""))
	s.gauge("streams_without_leader", "Streams of the cluster that take no messages.", float64(condition.Leaderless))
	s.gauge("streams_under_replicated", "Streams of the cluster with a replica that is offline or behind.", float64(condition.UnderReplicated))
	s.gauge("stream_replicas", "Streams of which this server has a replica.", float64(r.Self().Stores))
	s.gauge("stream_follower_lag_entries", "Log entries that the slowest online follower of this server lacks.", float64(lag))
	s.gauge("stream_links_down", "Servers with streams and a route, but without a working link.", float64(len(down)))
}

package cluster

import "fmt"

// Condition sums up a [Report] for operators.
type Condition struct {
	CatalogLeader   string   `json:"catalog_leader"` // empty if there is none
	Streams         int      `json:"streams"`
	Leaderless      int      `json:"leaderless"`       // includes the single replicas on nodes that are offline
	UnderReplicated int      `json:"under_replicated"` // they have a leader, and a replica that is offline, behind or new
	Problems        []string `json:"problems,omitempty"`
}

// Condition counts the streams that need attention.
func (r *Report) Condition() Condition {
	c := Condition{CatalogLeader: r.Catalog.Leader, Streams: r.Streams, Leaderless: r.Streams}
	for _, n := range r.Nodes {
		c.Leaderless = max(c.Leaderless-n.Leads, 0)
	}
	for _, g := range r.Groups {
		if !g.Settled && g.Cluster.Leader != "" {
			c.UnderReplicated += g.Streams
		}
	}
	if c.CatalogLeader == "" {
		c.Problems = append(c.Problems, "The catalog has no leader, so no stream can be created or changed")
	}
	if c.Leaderless > 0 {
		c.Problems = append(c.Problems, fmt.Sprintf("Streams that have no leader and take no messages: %d of %d", c.Leaderless, c.Streams))
	}
	if c.UnderReplicated > 0 {
		c.Problems = append(c.Problems, fmt.Sprintf("Streams with a replica that is offline or behind: %d of %d", c.UnderReplicated, c.Streams))
	}
	return c
}

// Self describes the reporting node. It is zero until the catalog lists that node.
func (r *Report) Self() NodeReport {
	for _, n := range r.Nodes {
		if n.Self {
			return n
		}
	}
	return NodeReport{}
}

package monitor

import "time"

// Clusterz is the response of /clusterz: the cluster as this node sees it. Now is filled by the [Monitor].
type Clusterz struct {
	ServerID   string    `json:"server_id"`
	ServerName string    `json:"server_name"`
	Cluster    string    `json:"cluster,omitempty"`
	Now        time.Time `json:"now"`
	// Gossip is nil if gossip is disabled. Members is then empty.
	Gossip   *Gossip  `json:"gossip"`
	Members  []Member `json:"members"`
	Degraded []Pair   `json:"degraded"` // members that are alive but have no route
	Drift    []Drift  `json:"drift"`    // settings that differ between live members
}

// Member is a member of the cluster.
type Member struct {
	ID          string    `json:"id"`
	Name        string    `json:"name"`
	Self        bool      `json:"self,omitempty"`
	State       string    `json:"state"`    // joining, active, lame duck or draining; reported by the member
	Liveness    string    `json:"liveness"` // alive, suspect, failed or left; observed by its peers
	Since       time.Time `json:"since"`    // time of the last change of Liveness
	Boot        time.Time `json:"boot"`     // start time by the member's clock
	Incarnation uint32    `json:"incarnation"`
	Cluster     string    `json:"cluster"`
	Version     string    `json:"version"`
	Gossip      string    `json:"gossip_addr"`
	Route       string    `json:"route_addr"`
	Client      string    `json:"client_addr,omitempty"`
	Monitor     string    `json:"monitor_addr,omitempty"`
	RTT         string    `json:"rtt,omitempty"` // estimated round-trip time from this node
	// HasRoute is true if the member responds to this node over a route, or is this node.
	HasRoute bool              `json:"has_route"`
	Tags     map[string]string `json:"tags,omitempty"`
	// RTTs are the estimated round-trip times to other members in milliseconds, keyed by name.
	RTTs map[string]float64 `json:"rtt_ms,omitempty"`
}

// Pair describes a missing route from one member to another.
type Pair struct {
	From   string    `json:"from"`
	To     string    `json:"to"`
	FromID string    `json:"from_id"`
	ToID   string    `json:"to_id"`
	Since  time.Time `json:"since"`
}

// Drift describes a group of settings that differs between members.
type Drift struct {
	What   string              `json:"what"`
	Values map[string][]string `json:"values"` // member names, keyed by value
}

// Gossip describes the health of this node's gossip.
type Gossip struct {
	Score          int    `json:"health_score"` // 0 is healthy; rises to 7 while this node is too slow
	Joined         bool   `json:"joined"`
	Alive          int    `json:"alive"`
	Suspect        int    `json:"suspect"`
	Failed         int    `json:"failed"`
	Left           int    `json:"left"`
	LastJoinError  string `json:"last_join_error,omitempty"`
	Repairs        uint64 `json:"repairs"` // number of repairs of the member list
	Stuck          bool   `json:"stuck"`
	Stopped        bool   `json:"stopped"`
	Refused        uint64 `json:"refused"` // packets and streams that were not gossip of this cluster
	MembersRefused uint64 `json:"members_refused"`
	Unread         uint64 `json:"unread"`
	StreamOnly     int    `json:"stream_only"` // members that UDP does not reach
	NoUDP          bool   `json:"no_udp"`
	Encrypted      bool   `json:"encrypted"`
}

// Clusterz describes the cluster as the node sees it.
func (m *Monitor) Clusterz() Clusterz {
	z := m.source.Clusterz()
	z.Now = time.Now().UTC()
	// Encode empty lists as [], so that tools need not handle null.
	if z.Members == nil {
		z.Members = []Member{}
	}
	if z.Degraded == nil {
		z.Degraded = []Pair{}
	}
	if z.Drift == nil {
		z.Drift = []Drift{}
	}
	return z
}

package membership

import (
	"maps"
	"reflect"
	"time"
)

// State is the lifecycle state that a member announces.
type State uint8

const (
	// Joining means that the member has not connected to its peers yet and serves no clients.
	Joining State = iota
	// Active means that the member serves clients.
	Active
	// LameDuck means that the member is about to stop and sends its clients to other servers.
	LameDuck
	// Draining means that the member sends its clients to other servers until the drain is canceled.
	Draining
)

var stateNames = [...]string{"joining", "active", "lame duck", "draining"}

// stateLetters holds the tag value of each State.
const stateLetters = "jald"

func (s State) String() string {
	if int(s) >= len(stateNames) {
		return "unknown"
	}
	return stateNames[s]
}

// Liveness is the status of a member according to failure detection.
type Liveness uint8

const (
	// Alive means that the member responds.
	Alive Liveness = iota
	// Suspect means that the member missed a probe, and has neither refuted the suspicion nor responded to
	// this node.
	Suspect
	// Failed means that the member is considered dead. It still gets gossip and is redialed for a while.
	Failed
	// Left means that the member has announced its leave.
	Left
)

var livenessNames = [...]string{"alive", "suspect", "failed", "left"}

func (l Liveness) String() string {
	if int(l) >= len(livenessNames) {
		return "unknown"
	}
	return livenessNames[l]
}

// Member is one member of the cluster as this node sees it. It is a value; only Tags is shared, and must
// not be changed.
type Member struct {
	ID, Name          string // the server's ID, which is new at every start, and its name
	GeneratedName     bool   // Name is generated from host and port, and may not be unique
	Cluster           string // the cluster's name as the member knows it
	ClusterConfigured bool   // the cluster name is configured
	Version           string
	State             State
	Liveness          Liveness
	Since             time.Time // when Liveness changed, by the clock of this node
	// Incarnation grows each time the member announces a change or refutes a suspicion. It is 0 until this
	// node has seen such a message.
	Incarnation uint32
	// Addresses as host:port. Client and Monitor are empty if the member has none.
	Gossip, Route, Client, Monitor string
	RTT                            time.Duration // estimated round trip from this node, a few seconds old; 0 if unknown
	Tags                           map[string]string
	Self                           bool
	Boot                           time.Time // when it started, by its own clock

	ring       int64  // generation of its gossip keys
	leaving    bool   // it has announced its leave and has not rejoined
	minSuspect uint32 // suspicions of lower incarnations are ignored, because it has responded
	// locallyDead means that this node has detected the member's failure and serf has not yet.
	locallyDead  bool
	lastResponse time.Time // see [Cluster.LastResponse]
}

// IsLive reports whether the member is live, that is, Alive or Suspect.
func (m *Member) IsLive() bool { return m.Liveness == Alive || m.Liveness == Suspect }

// equivalent reports whether m and o are equal, except for fields whose changes are not signaled.
func (m *Member) equivalent(o *Member) bool {
	a, b := *m, *o
	a.Tags, b.Tags = nil, nil
	a.RTT, b.RTT = 0, 0
	a.Incarnation, b.Incarnation = 0, 0
	a.minSuspect, b.minSuspect = 0, 0
	a.leaving, b.leaving = false, false
	a.locallyDead, b.locallyDead = false, false
	a.lastResponse, b.lastResponse = time.Time{}, time.Time{}
	return reflect.DeepEqual(a, b) && maps.Equal(m.Tags, o.Tags)
}

// describe returns the member's name, short ID and address for logs and errors.
func (m *Member) describe() string { return describe(m.Name, m.ID, m.Gossip) }

func describe(name, id, addr string) string {
	if len(id) > 8 {
		id = id[:8] + "…"
	}
	if name == "" {
		return id + " at " + addr
	}
	return name + " (" + id + ") at " + addr
}

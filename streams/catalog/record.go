package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"shoal/streams/api"
)

const (
	// Account owns the stream that stores the catalog.
	Account = "$CATALOG streams"
	// GroupID is the group that replicates the catalog. Lower IDs are local groups.
	GroupID = 2
	// MaxVoters limits the voters of any group.
	MaxVoters = 5

	maxSerial = 1<<16 - 1
)

type (
	// NodeID is the identity of a node's journal. Its low 16 bits are zero.
	NodeID = uint64
	// MemberID is a NodeID plus a serial number that its group never uses again.
	MemberID = uint64
)

func nodeOf(m MemberID) NodeID { return m &^ maxSerial }

// PeerID returns the ID by which the API names a node.
func PeerID(node NodeID) string { return fmt.Sprintf("%012x", node>>16) }

// Record has exactly one of its pointers set. A record in a view is never modified.
type Record struct {
	Meta      *Meta      `json:"meta,omitempty"`
	Node      *Node      `json:"node,omitempty"`
	Group     *Group     `json:"group,omitempty"`
	Stream    *Stream    `json:"stream,omitempty"`
	Tombstone *Tombstone `json:"tombstone,omitempty"`

	remove bool // in a change: delete the record
}

// Change lists records to write, in order. A crash may keep only the first ones, so each prefix is valid.
type Change []Record

// Meta describes the cluster itself.
type Meta struct {
	Used      bool     `json:"used,omitempty"`       // it has had a stream
	Dissolved bool     `json:"dissolved,omitempty"`  // it gives way to another cluster; no change follows
	Absorbed  []string `json:"absorbed,omitempty"`   // the clusters that gave way to this one
	LastGroup uint32   `json:"last_group,omitempty"` // a group up to this ID that has no record is deleted
}

// Node describes a server that stores streams.
type Node struct {
	ID      NodeID   `json:"id"`
	Name    string   `json:"name"`
	Cluster string   `json:"cluster,omitempty"`
	Tags    []string `json:"tags,omitempty"`
	Limits  [2]int64 `json:"limits"`            // bytes by api.Storage; negative for none
	Removed bool     `json:"removed,omitempty"` // by an operator
}

// Equal reports whether two records have the same settings. It ignores Removed.
func (n *Node) Equal(o *Node) bool {
	return o != nil && n.ID == o.ID && n.Name == o.Name && n.Cluster == o.Cluster && n.Limits == o.Limits && slices.Equal(n.Tags, o.Tags)
}

// Group lists the members that a raft group should have. All its streams have its storage and placement.
type Group struct {
	ID        uint32         `json:"id"`
	Storage   api.Storage    `json:"storage"`
	Placement *api.Placement `json:"placement,omitempty"`
	Founders  []MemberID     `json:"founders"`
	Voters    []MemberID     `json:"voters"`
	Learners  []MemberID     `json:"learners,omitempty"` // only the catalog's group has them
	Serial    uint16         `json:"serial"`             // of the newest member

	// During a change of members, Joining is in Voters already, and Leaving no longer.
	Joining MemberID `json:"joining,omitempty"`
	Leaving MemberID `json:"leaving,omitempty"`
}

// Members returns the voters and the learners.
func (g *Group) Members() []MemberID { return slices.Concat(g.Voters, g.Learners) }

// MemberOn returns the member that a node should run, or 0.
func (g *Group) MemberOn(node NodeID) MemberID {
	for _, list := range [...][]MemberID{g.Voters, g.Learners} {
		for _, m := range list {
			if nodeOf(m) == node {
				return m
			}
		}
	}
	return 0
}

// IsRetired reports whether m was a member and should be none any more.
func (g *Group) IsRetired(m MemberID) bool {
	return uint16(m) <= g.Serial && g.MemberOn(nodeOf(m)) != m
}

// Name returns the group's name for reports and logs.
func (g *Group) Name() string {
	if g.ID == GroupID {
		return "catalog"
	}
	return fmt.Sprintf("G%d-R%d%c", g.ID, len(g.Voters), "FM"[g.Storage])
}

// without returns a copy of the record that lacks the member m.
func (g Group) without(m MemberID) *Group {
	is := func(other MemberID) bool { return other == m }
	g.Voters, g.Learners = slices.DeleteFunc(slices.Clone(g.Voters), is), slices.DeleteFunc(slices.Clone(g.Learners), is)
	if g.Joining == m {
		g.Joining, g.Leaving = 0, 0
	}
	return &g
}

func (g *Group) newMember(node NodeID) MemberID {
	g.Serial++
	return node | MemberID(g.Serial)
}

// Name identifies a stream among those that exist at one time.
type Name struct{ Account, Stream string }

// Home is the group that stores a stream. Node is set only for a local group, which has one replica.
type Home struct {
	Group uint32 `json:"group"`
	Node  NodeID `json:"node,omitempty"`
}

// IsLocal reports whether the group belongs to a single node.
func (h Home) IsLocal() bool { return h.Group < GroupID }

func localHome(node NodeID, storage api.Storage) Home {
	if storage == api.StorageMemory {
		return Home{0, node}
	}
	return Home{1, node}
}

// Stream describes a stream. Created tells it from earlier streams of the same name.
type Stream struct {
	Account string            `json:"account"`
	Config  *api.StreamConfig `json:"config"`
	Created time.Time         `json:"created"`
	Home    Home              `json:"home"`

	// Target and Origin are set while the stream moves. Config is the new one already.
	Target *Home   `json:"target,omitempty"`
	Origin *Origin `json:"origin,omitempty"`
	// Move is the number of the latest move. It grows, and is unique in the cluster.
	Move uint64 `json:"move,omitempty"`
}

// Origin holds what a canceled move restores.
type Origin struct {
	api.MoveOrigin
	Since time.Time `json:"since"`
}

// Name returns the stream's account and name.
func (s *Stream) Name() Name { return Name{s.Account, s.Config.Name} }

// Homes returns the home, and the target if there is one.
func (s *Stream) Homes() []Home {
	if s.Target != nil {
		return []Home{s.Home, *s.Target}
	}
	return []Home{s.Home}
}

// Tombstone replaces the record of a deleted stream until its home has deleted the messages.
type Tombstone struct {
	Name    Name  `json:"name"`
	Created int64 `json:"created"` // Unix nanoseconds
	Home    Home  `json:"home"`
}

// key returns a comparable value that all versions of a record share. It is nil for an unknown kind of record.
func (r Record) key() any {
	switch {
	case r.Meta != nil:
		return "meta"
	case r.Node != nil:
		return r.Node.ID
	case r.Group != nil:
		return r.Group.ID
	case r.Stream != nil:
		return r.Stream.Name()
	case r.Tombstone != nil:
		return *r.Tombstone
	}
	return nil
}

// decode accepts unknown fields and kinds of records, which a later version may write during an upgrade.
func decode(data []byte) (r Record, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return r, err
	}
	kinds := 0
	for _, isSet := range [...]bool{r.Meta != nil, r.Node != nil, r.Group != nil, r.Stream != nil, r.Tombstone != nil} {
		kinds += rank(isSet)
	}
	switch n, g, s := r.Node, r.Group, r.Stream; {
	case kinds > 1:
		err = errors.New("several records in one")
	case n != nil && (n.ID == 0 || n.ID != nodeOf(n.ID)):
		err = errors.New("invalid node")
	case g != nil && (g.ID < GroupID || len(g.Voters) == 0 || len(g.Founders) == 0):
		err = errors.New("invalid group")
	case s != nil && (s.Config == nil || s.Config.Replicas < 1 || s.Config.Replicas > MaxVoters):
		err = errors.New("invalid stream")
	case s != nil && ((s.Target == nil) != (s.Origin == nil) || s.Target != nil && *s.Target == s.Home):
		err = errors.New("invalid move")
	}
	return r, err
}

// rank orders false before true.
func rank(b bool) int {
	if b {
		return 1
	}
	return 0
}

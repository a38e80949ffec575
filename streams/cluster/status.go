package cluster

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// status is what a node tells all others about itself. It is immutable, and is sent only when it changes.
type status struct {
	Version uint64 `json:"version"` // begins at a random number

	Cluster   string   `json:"cluster,omitempty"`
	Used      bool     `json:"used,omitempty"`      // see catalog.Meta
	Dissolved []string `json:"dissolved,omitempty"` // the clusters known to have given way, perhaps this one
	Missing   []string `json:"missing,omitempty"`   // from the catalog's leader: the names of offline nodes

	Stopped  bool            `json:"stopped,omitempty"` // the store has failed
	Draining bool            `json:"draining,omitempty"`
	Paused   bool            `json:"paused,omitempty"` // for an upgrade
	Limits   [2]int64        `json:"limits"`           // by api.Storage
	Kept     []catalog.Name  `json:"kept,omitempty"`
	Replicas []replicaStatus `json:"replicas"`
}

type replicaStatus struct {
	Group   uint32           `json:"group"`
	Storage api.Storage      `json:"storage"`
	Member  streams.MemberID `json:"member"`
	Term    uint64           `json:"term,omitempty"`
	Leads   bool             `json:"leads,omitempty"`
	Since   time.Time        `json:"since,omitzero"` // of the leadership
	Pinned  bool             `json:"pinned,omitempty"`
	Full    bool             `json:"full,omitempty"`
	Failed  bool             `json:"failed,omitempty"`

	Voters  []streams.MemberID `json:"voters,omitempty"`
	Members []streams.MemberID `json:"members,omitempty"` // from the leader
	Behind  []streams.MemberID `json:"behind,omitempty"`  // from the leader

	Bytes    int64            `json:"bytes,omitempty"`
	Accounts map[string]int64 `json:"accounts,omitempty"` // bytes of the accounts that have a limit
}

// used returns the bytes in the node's streams, by api.Storage.
func (s *status) used() (bytes [2]int64) {
	for _, r := range s.Replicas {
		bytes[r.Storage] += r.Bytes
	}
	return bytes
}

func (s *status) replica(group uint32) replicaStatus {
	for _, r := range s.Replicas {
		if r.Group == group {
			return r
		}
	}
	return replicaStatus{}
}

func (r *replicaStatus) isCurrent(m streams.MemberID) bool {
	return slices.Contains(r.Members, m) && !slices.Contains(r.Behind, m)
}

// reporter maintains this node's status.
type reporter struct {
	changed event

	mu      sync.Mutex // guards the fields below; taken before the locks of the view and the peers
	current *status
	encoded []byte
	samples map[*streams.Replica]usageSample
	notes   notes
}

// notes are the parts of the status that the engine does not know.
type notes struct {
	dissolved []string
	kept      []catalog.Name
	pinned    map[uint32]time.Time        // until when balancing leaves a group alone
	refused   map[uint32]streams.MemberID // replicas that could not be created
}

// usageSample saves walking through the accounts of an idle replica.
type usageSample struct {
	applied  uint64
	total    int64
	settings *Settings
	accounts map[string]int64
}

func (r *reporter) init() {
	r.current = &status{Version: rand.Uint64()>>2 + 1}
	r.notes = notes{pinned: map[uint32]time.Time{}, refused: map[uint32]streams.MemberID{}}
}

// withNotes lets f read or change the notes. It may only append to their slices.
func (c *Cluster) withNotes(f func(*notes)) {
	c.reporter.mu.Lock()
	defer c.reporter.mu.Unlock()
	f(&c.reporter.notes)
}

func (c *Cluster) ownStatus() (*status, []byte) {
	c.reporter.mu.Lock()
	defer c.reporter.mu.Unlock()
	return c.reporter.current, c.reporter.encoded
}

// serveStatus responds as soon as the status has another version than the caller knows.
func (c *Cluster) serveStatus(ctx context.Context, _ NodeID, known []byte) (encoded []byte, err error) {
	err = c.awaitEvent(ctx, &c.reporter.changed, func() bool {
		var s *status
		s, encoded = c.ownStatus()
		return encoded != nil && strconv.FormatUint(s.Version, 10) != string(known)
	})
	return encoded, err
}

func (s *Settings) serverLimits() [2]int64 {
	return [2]int64{api.StorageFile: s.MaxStorage, api.StorageMemory: s.MaxMemory}
}

// publishStatus renews the status, and passes it on if it has changed.
func (c *Cluster) publishStatus() {
	p, e := &c.reporter, c.Engine()
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &status{
		Version: p.current.Version, Cluster: e.Cluster(), Stopped: e.Err() != nil, Draining: c.isDraining(),
		Limits: c.settings.Load().serverLimits(), Kept: p.notes.kept, Paused: c.upgrade.paused.Load(),
	}
	c.withView(func(v *catalog.View) {
		s.Used, s.Dissolved = v.Meta.Used, slices.Concat(p.notes.dissolved, v.Meta.Absorbed)
		if c.leading(catalog.GroupID) != nil {
			for id, n := range v.Nodes {
				if c.census().members[id] == nil {
					s.Missing = append(s.Missing, n.Name)
				}
			}
			slices.Sort(s.Missing)
		}
	})
	maps.DeleteFunc(p.notes.pinned, func(_ uint32, until time.Time) bool { return time.Now().After(until) })
	samples := make(map[*streams.Replica]usageSample, len(p.samples))
	for _, r := range e.Replicas() {
		rs, sample := describeReplica(r), c.sampleUsage(r, p.samples[r])
		rs.Bytes, rs.Accounts, rs.Pinned = sample.total, sample.accounts, !p.notes.pinned[r.Group()].IsZero()
		s.Replicas, samples[r] = append(s.Replicas, rs), sample
	}
	for _, id := range slices.Sorted(maps.Keys(p.notes.refused)) {
		s.Replicas = append(s.Replicas, replicaStatus{Group: id, Member: p.notes.refused[id], Failed: true})
	}
	if p.samples = samples; reflect.DeepEqual(s, p.current) {
		return
	}
	s.Version++
	p.current = s
	p.encoded, _ = json.Marshal(s) // all its values can be encoded
	c.setOwnStatus(s)
	p.changed.Wake()
}

func describeReplica(r *streams.Replica) replicaStatus {
	s := r.Status()
	out := replicaStatus{
		Group: r.Group(), Storage: r.Storage(), Member: s.Member, Term: s.Term,
		Leads: r.IsLeader() && s.Leader == s.Member, Full: s.Full, Failed: s.Failed != nil,
	}
	if r.Group() < catalog.GroupID {
		return out
	}
	for _, m := range s.Members {
		if m.Voter {
			out.Voters = append(out.Voters, m.ID)
		}
		if out.Leads {
			if out.Since, out.Members = s.Since.UTC(), append(out.Members, m.ID); !m.Current && m.ID != s.Member {
				out.Behind = append(out.Behind, m.ID)
			}
		}
	}
	return out
}

func bytesIn(r *streams.Replica, account string) int64 {
	u := r.Usage(account)
	return int64(u.Memory + u.Storage)
}

func (c *Cluster) sampleUsage(r *streams.Replica, old usageSample) usageSample {
	if r.Group() == catalog.GroupID {
		return usageSample{}
	}
	s := usageSample{applied: r.Status().Applied, total: bytesIn(r, ""), settings: c.settings.Load(), accounts: old.accounts}
	if s.applied != old.applied || s.total != old.total || s.settings != old.settings {
		s.accounts = map[string]int64{}
		for account, limits := range s.settings.Accounts {
			if catalog.ByteLimit(limits, r.Storage()) >= 0 {
				if n := bytesIn(r, account); n > 0 {
					s.accounts[account] = n
				}
			}
		}
	}
	return s
}

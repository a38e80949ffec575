package catalog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Entry is the stored form of a record. Empty data frees the slot. New records reuse free slots, so deletions
// never pile up, and a reader that has fallen behind cannot miss one.
type Entry struct {
	Slot uint32
	Data []byte
}

// View is the decoded catalog. Only Apply modifies it.
type View struct {
	Seq    uint64 // of the last entry
	Meta   Meta
	Nodes  map[NodeID]*Node
	Groups map[uint32]*Group

	records  map[uint32]Record // by slot
	slots    map[any]uint32    // by Record.key
	free     map[uint32]bool
	nextSlot uint32

	accounts   map[string]*account
	homes      map[Home]*contents
	tombstones map[Home]map[Name][]Tombstone
}

type account struct {
	streams  map[string]*Stream
	mirrors  map[string]*Stream // the streams that are mirrors
	subjects *subjectTree
	reserved [2]int64 // sum of max_bytes, by api.Storage
	charged  [2]int64 // the same, times replicas
}

// contents sums up the streams that have a group as their home or target.
type contents struct {
	names    map[Name]bool
	accounts map[string]int
	reserved int64
}

// NewView returns an empty view.
func NewView() *View {
	return &View{
		Nodes: map[NodeID]*Node{}, Groups: map[uint32]*Group{},
		records: map[uint32]Record{}, slots: map[any]uint32{}, free: map[uint32]bool{},
		accounts: map[string]*account{}, homes: map[Home]*contents{}, tombstones: map[Home]map[Name][]Tombstone{},
	}
}

// Encode returns the entries that store a change. It fails if Apply would refuse them.
func (v *View) Encode(change Change) ([]Entry, error) {
	var entries []Entry
	for _, r := range change {
		slot, exists := v.slots[r.key()]
		if !exists && r.remove {
			continue
		}
		if !exists && r.Tombstone != nil { // one write deletes the stream and leaves the tombstone
			slot, exists = v.slots[r.Tombstone.Name]
		}
		if !exists {
			slot = v.freeSlot(entries)
		}
		e := Entry{Slot: slot}
		if !r.remove {
			e.Data, _ = json.Marshal(r) // decode refuses the empty result of a failure
			if _, err := decode(e.Data); err != nil {
				return nil, fmt.Errorf("encode a catalog record: %w", err)
			}
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (v *View) freeSlot(taken []Entry) uint32 {
	isTaken := func(slot uint32) bool {
		return slices.ContainsFunc(taken, func(e Entry) bool { return e.Slot == slot })
	}
	for slot := range v.free {
		if !isTaken(slot) {
			return slot
		}
	}
	slot := v.nextSlot
	for isTaken(slot) {
		slot++
	}
	return slot
}

// Apply brings the view to the sequence seq. The entries must include the last one of each slot that has changed.
// It returns the old and the new records of these slots. After an error, the view is unchanged.
func (v *View) Apply(entries []Entry, seq uint64) (touched []Record, err error) {
	records := make([]Record, len(entries))
	for i, e := range entries {
		if len(e.Data) > 0 {
			if records[i], err = decode(e.Data); err != nil {
				return nil, fmt.Errorf("catalog record %d: %w", e.Slot, err)
			}
		}
	}
	vacate := func(slot uint32) {
		if old, ok := v.records[slot]; ok {
			delete(v.records, slot)
			delete(v.slots, old.key())
			v.index(old, false)
			touched = append(touched, old)
		}
	}
	for i, e := range entries {
		vacate(e.Slot)
		v.nextSlot = max(v.nextSlot, e.Slot+1)
		set(v.free, e.Slot, true, len(e.Data) == 0)
		if r := records[i]; r.key() != nil {
			if former, ok := v.slots[r.key()]; ok { // a later entry overwrites that slot
				vacate(former)
			}
			v.records[e.Slot], v.slots[r.key()] = r, e.Slot
			v.index(r, true)
			touched = append(touched, r)
		}
	}
	v.Seq = seq
	return touched, nil
}

// set stores a value if present is true, and otherwise deletes the key.
func set[K comparable, V any](m map[K]V, key K, value V, present bool) {
	if present {
		m[key] = value
	} else {
		delete(m, key)
	}
}

// index adds a record to the lookup tables, or removes it.
func (v *View) index(r Record, add bool) {
	switch {
	case r.Meta != nil:
		v.Meta = *r.Meta
	case r.Node != nil:
		set(v.Nodes, r.Node.ID, r.Node, add)
	case r.Group != nil:
		set(v.Groups, r.Group.ID, r.Group, add)
	case r.Stream != nil:
		v.indexStream(r.Stream, add)
	default:
		t := *r.Tombstone
		byName := v.tombstones[t.Home]
		if byName == nil {
			byName = map[Name][]Tombstone{}
		}
		list := slices.DeleteFunc(slices.Clone(byName[t.Name]), func(other Tombstone) bool { return other == t })
		if add {
			list = append(list, t)
		}
		set(byName, t.Name, list, len(list) > 0)
		set(v.tombstones, t.Home, byName, len(byName) > 0)
	}
}

func (v *View) indexStream(s *Stream, add bool) {
	sign := 2*rank(add) - 1
	size := int64(sign) * reservation(s.Config)
	a := v.account(s.Account)
	set(a.streams, s.Config.Name, s, add)
	set(a.mirrors, s.Config.Name, s, add && s.Config.Mirror != nil)
	for _, subject := range s.Config.Subjects {
		a.subjects.update(subject, 0, s.Config.Name, add)
	}
	a.reserved[s.Config.Storage] += size
	a.charged[s.Config.Storage] += size * int64(s.Config.Replicas)
	set(v.accounts, s.Account, a, len(a.streams) > 0)
	for _, home := range s.Homes() {
		c := v.homes[home]
		if c == nil {
			c = &contents{names: map[Name]bool{}, accounts: map[string]int{}}
		}
		n := c.accounts[s.Account] + sign
		set(c.accounts, s.Account, n, n > 0)
		set(c.names, s.Name(), true, add)
		c.reserved += size
		set(v.homes, home, c, len(c.names) > 0)
	}
}

func (v *View) account(name string) *account {
	if a := v.accounts[name]; a != nil {
		return a
	}
	return &account{streams: map[string]*Stream{}, mirrors: map[string]*Stream{}, subjects: newSubjectTree()}
}

func (v *View) contents(home Home) contents {
	if c := v.homes[home]; c != nil {
		return *c
	}
	return contents{}
}

// Stream returns the record of a stream, or nil.
func (v *View) Stream(name Name) *Stream { return v.account(name.Account).streams[name.Stream] }

// Streams returns the streams of an account, sorted by name.
func (v *View) Streams(account string) []*Stream {
	return slices.SortedFunc(maps.Values(v.account(account).streams), compareNames)
}

func compareNames(a, b *Stream) int { return cmp.Compare(a.Config.Name, b.Config.Name) }

// Mirrors returns the mirrors of a stream in its account, sorted by name.
func (v *View) Mirrors(origin Name) (list []*Stream) {
	for _, s := range v.account(origin.Account).mirrors {
		if s.Config.Mirror.Name == origin.Stream {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, compareNames)
	return list
}

// Accounts returns the sorted names of the accounts that have streams.
func (v *View) Accounts() []string { return slices.Sorted(maps.Keys(v.accounts)) }

// Totals returns the number of an account's streams, and the sum of their max_bytes by api.Storage.
func (v *View) Totals(account string) (streams int, reserved [2]int64) {
	a := v.account(account)
	return len(a.streams), a.reserved
}

// Count returns the number of streams that are at a home or move to it.
func (v *View) Count(home Home) int { return len(v.contents(home).names) }

// AccountsAt returns the accounts of the streams that Count counts.
func (v *View) AccountsAt(home Home) []string {
	return slices.Sorted(maps.Keys(v.contents(home).accounts))
}

// NamesAt returns the names of the streams that Count counts, and of the home's tombstones.
func (v *View) NamesAt(home Home) []Name {
	names := slices.AppendSeq(slices.Collect(maps.Keys(v.contents(home).names)), maps.Keys(v.tombstones[home]))
	slices.SortFunc(names, func(a, b Name) int { return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Stream, b.Stream)) })
	return slices.Compact(names)
}

// Tombstones returns the deleted streams of that name which a home may still store.
func (v *View) Tombstones(home Home, name Name) []Tombstone { return v.tombstones[home][name] }

// NodesOf returns the nodes that should store the streams of a home.
func (v *View) NodesOf(home Home) (nodes []NodeID) {
	if home.IsLocal() {
		return []NodeID{home.Node}
	}
	if g := v.Groups[home.Group]; g != nil {
		for _, m := range g.Members() {
			nodes = append(nodes, nodeOf(m))
		}
	}
	return nodes
}

// IsDeleted reports whether a shared group has existed and was deleted.
func (v *View) IsDeleted(group uint32) bool {
	return group > GroupID && group <= v.Meta.LastGroup && v.Groups[group] == nil
}

// NodeName returns the name of a node, or its peer ID if the node has no record.
func (v *View) NodeName(id NodeID) string {
	if n := v.Nodes[id]; n != nil {
		return n.Name
	}
	return PeerID(id)
}

// Find returns the first of the nodes that has peer as its name or ID, or 0.
func (v *View) Find(nodes []NodeID, peer string) NodeID {
	for _, id := range nodes {
		if v.NodeName(id) == peer || PeerID(id) == peer {
			return id
		}
	}
	return 0
}

// SortedNodes returns the nodes in the order of their names.
func (v *View) SortedNodes() []*Node {
	return slices.SortedFunc(maps.Values(v.Nodes), func(a, b *Node) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
}

// SortedGroups returns the groups in the order of their IDs, so the catalog's group is the first.
func (v *View) SortedGroups() []*Group {
	return slices.SortedFunc(maps.Values(v.Groups), func(a, b *Group) int { return cmp.Compare(a.ID, b.ID) })
}

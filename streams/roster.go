package streams

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"shoal/streams/api"
	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/group"
	"shoal/streams/journal"
	"shoal/streams/state"
)

// NodeID identifies a node by its journal, so a node that has lost its disk is a new node. The low 16 bits are zero.
type NodeID = uint64

// MemberID identifies a replica: it is a NodeID plus a serial number. A node that returns to a group needs a higher
// serial, because it has forgotten the votes of the old one.
type MemberID = uint64

// NodeOf returns the node of a member.
func NodeOf(id MemberID) NodeID { return id &^ math.MaxUint16 }

// Each node has two local groups for the streams with one replica. Groups with higher IDs are shared between nodes.
const (
	MemoryGroup = iota
	FileGroup
)

// ReplicaOptions describe a replica of a shared group.
type ReplicaOptions struct {
	Group   uint32
	Member  MemberID
	Storage api.Storage
	// Founders are the first voters, and must be the same on all of them. The first one campaigns at once. A member
	// that is not among them waits until the group adds it.
	Founders []MemberID
}

const (
	rosterSlot    = 0
	rosterVersion = 1
)

// roster keeps the list of the node's shared replicas in the journal.
type roster struct {
	current atomic.Pointer[rosterRecord]

	turn   chan struct{} // a lock that is held during I/O; guards closed, and changes of current and Engine.replicas
	closed bool
}

// rosterRecord is stored as JSON. It is immutable.
type rosterRecord struct {
	Cluster  string
	Replicas map[uint16]ReplicaOptions // by their slot in the journal
	Dropped  map[uint32]MemberID       // the last dropped member of each group
	LastSlot uint16                    // the highest slot that was ever used
}

func (r *roster) lock()   { r.turn <- struct{}{} }
func (r *roster) unlock() { <-r.turn }

func (r *roster) close() {
	r.lock()
	defer r.unlock()
	r.closed = true
}

func parseRoster(records []journal.Record) (*rosterRecord, error) {
	r := &rosterRecord{Replicas: map[uint16]ReplicaOptions{}, Dropped: map[uint32]MemberID{}, LastSlot: FileGroup}
	if len(records) == 0 {
		return r, nil
	}
	last := records[len(records)-1]
	if last.Kind != rosterVersion {
		return nil, fmt.Errorf("%w %d of the replica list", state.ErrVersion, last.Kind)
	}
	valid := json.Unmarshal(last.Data, r) == nil && r.Replicas != nil && r.Dropped != nil && r.LastSlot >= FileGroup
	seen := map[uint32]bool{MemoryGroup: true, FileGroup: true}
	for slot, o := range r.Replicas {
		valid = valid && slot > FileGroup && slot <= r.LastSlot && !seen[o.Group]
		seen[o.Group] = true
	}
	if !valid {
		return nil, fmt.Errorf("%w: invalid replica list", state.ErrMalformed)
	}
	return r, nil
}

// saveRoster stores a changed copy of the record. The caller holds the lock.
func (e *Engine) saveRoster(change func(*rosterRecord)) error {
	if e.roster.closed || e.Err() != nil {
		return ErrClosed
	}
	next := *e.roster.current.Load()
	next.Replicas, next.Dropped = maps.Clone(next.Replicas), maps.Clone(next.Dropped)
	change(&next)
	data, err := json.Marshal(next)
	if err == nil {
		err = e.journal.Replace(rosterSlot, []journal.Record{{Group: rosterSlot, Kind: rosterVersion, Data: data}})
	}
	if err != nil {
		return fmt.Errorf("store the replica list: %w", err)
	}
	e.roster.current.Store(&next)
	return nil
}

// vacateRoster writes the record again if it holds up the journal. It does not wait for the lock, whose holder may
// be waiting for the calling replica.
func (e *Engine) vacateRoster() error {
	if e.journal.Held(rosterSlot) > e.opts.maxHeld() {
		select {
		case e.roster.turn <- struct{}{}:
			defer e.roster.unlock()
			e.saveRoster(func(*rosterRecord) {}) // Unless the journal has failed, the next seal tries again.
		default:
		}
	}
	return e.journal.Err()
}

// recoverShared loads the replicas of the roster, and finishes dropping others. names lists the sealed files.
func (e *Engine) recoverShared(names []string) error {
	r, err := parseRoster(e.journal.Recovered(rosterSlot))
	if err != nil {
		return explain(err, e.journal.Path())
	}
	if len(r.Replicas) > 0 && e.opts.Network == nil {
		return fmt.Errorf("%s belongs to a cluster: start the server with its cluster port, or use another store directory", e.journal.Path())
	}
	e.roster.current.Store(r)
	for _, slot := range slices.Sorted(maps.Keys(r.Replicas)) {
		if _, err := e.openReplica(slot, r.Replicas[slot]); err != nil {
			return err
		}
	}
	for _, slot := range e.journal.Groups() {
		e.journal.Recovered(slot)
		if err := e.journal.Release(slot, math.MaxUint64); err != nil {
			return err
		}
	}
	seen := map[uint32]bool{}
	for _, name := range names {
		id, _, ok := parseFileName(name)
		if !ok || seen[id] || e.Replica(id) != nil {
			continue
		}
		if seen[id] = true; r.Dropped[id] == 0 {
			e.opts.Log.Warn("Found files of a group that this server is not in; delete them unless it joins the group again",
				"files", e.opts.FS.Path(filePrefix(id)+"*"))
		} else if err := removeFiles(e.opts.FS, id, func(fileID) bool { return true }); err != nil {
			return err
		}
	}
	return nil
}

func (e *Engine) openReplica(slot uint16, o ReplicaOptions) (*Replica, error) {
	r := newReplica(e, o.Group, o.Storage)
	err := r.openStore(group.Options{Group: slot, ID: o.Member, Voters: o.Founders, Join: !slices.Contains(o.Founders, o.Member)})
	if err != nil {
		return nil, err
	}
	r.member = newMember(r, o)
	r.member.recover()
	i, _ := findReplica(e.Replicas(), o.Group)
	e.replicas.Store(new(slices.Insert(slices.Clone(e.Replicas()), i, r)))
	e.opts.OnChange(r, nil)
	return r, nil
}

// ID returns the identity of the node.
func (e *Engine) ID() NodeID { return NodeOf(e.journal.ID()) }

// Cluster returns the ID of the cluster that the store belongs to, or "".
func (e *Engine) Cluster() string { return e.roster.current.Load().Cluster }

// SetCluster stores the ID of the cluster. It can change only while the node has no shared replica.
func (e *Engine) SetCluster(id string) error {
	e.roster.lock()
	defer e.roster.unlock()
	switch old := e.roster.current.Load(); {
	case old.Cluster == id:
		return nil
	case len(old.Replicas) > 0:
		return fmt.Errorf("%s still has replicas of the cluster %s", e.journal.Path(), old.Cluster)
	}
	return e.saveRoster(func(r *rosterRecord) {
		r.Cluster = id
		clear(r.Dropped)
	})
}

// Replicas returns all replicas, sorted by group. The slice must not be modified.
func (e *Engine) Replicas() []*Replica { return *e.replicas.Load() }

// Replica returns this node's replica of a group, or nil.
func (e *Engine) Replica(group uint32) *Replica {
	all := e.Replicas()
	if i, ok := findReplica(all, group); ok {
		return all[i]
	}
	return nil
}

func findReplica(all []*Replica, group uint32) (int, bool) {
	return slices.BinarySearchFunc(all, group, func(r *Replica, group uint32) int { return cmp.Compare(r.group, group) })
}

// AddReplica creates and starts a replica, unless it exists. Each later Open starts it again.
func (e *Engine) AddReplica(o ReplicaOptions) (*Replica, error) {
	e.roster.lock()
	defer e.roster.unlock()
	list, r := e.roster.current.Load(), e.Replica(o.Group)
	switch {
	case o.Group <= FileGroup || NodeOf(o.Member) != e.ID() || o.Storage > api.StorageMemory || e.opts.Network == nil:
		return nil, fmt.Errorf("this node cannot be the member %x of group %d", o.Member, o.Group)
	case r != nil && r.member.id == o.Member:
		return r, nil
	case r != nil:
		return nil, fmt.Errorf("this node is still the member %x of group %d", r.member.id, o.Group)
	case o.Member <= list.Dropped[o.Group]:
		return nil, fmt.Errorf("the member %x of group %d was dropped", o.Member, o.Group)
	}
	slot := e.takeSlot(list, o.Group)
	if slot == rosterSlot {
		return nil, fmt.Errorf("%s has too many replicas", e.journal.Path())
	}
	o.Founders = slices.Clone(o.Founders)
	if err := e.saveRoster(func(r *rosterRecord) { r.Replicas[slot], r.LastSlot = o, max(slot, r.LastSlot) }); err != nil {
		return nil, err
	}
	r, err := e.openReplica(slot, o)
	if err == nil {
		r.start()
	}
	return r, err
}

// takeSlot returns the slot for a new replica, or rosterSlot if none is free. The caller holds the lock.
func (e *Engine) takeSlot(list *rosterRecord, group uint32) uint16 {
	for slot, o := range list.Replicas {
		if o.Group == group { // A failed attempt has left this slot, to which nothing was written.
			return slot
		}
	}
	if list.LastSlot < math.MaxUint16 {
		return list.LastSlot + 1
	}
	for slot := uint16(FileGroup + 1); slot < math.MaxUint16; slot++ {
		if _, isUsed := list.Replicas[slot]; !isUsed && e.journal.Recycle(slot) {
			return slot
		}
	}
	return rosterSlot
}

// DropReplica stops this node's replica of a shared group, if it has one, and deletes its data.
func (e *Engine) DropReplica(group uint32) error {
	e.roster.lock()
	defer e.roster.unlock()
	r := e.Replica(group)
	if r == nil || r.member == nil {
		return nil
	}
	err := e.saveRoster(func(list *rosterRecord) {
		delete(list.Replicas, r.store.slot)
		list.Dropped[group] = r.member.id
	})
	if err != nil {
		return err
	}
	e.replicas.Store(new(slices.DeleteFunc(slices.Clone(e.Replicas()), func(other *Replica) bool { return other == r })))
	r.requestStop()
	r.close()
	return cmp.Or(e.journal.Release(r.store.slot, math.MaxUint64), removeFiles(e.opts.FS, group, func(fileID) bool { return true }))
}

// removeFiles deletes the selected sealed files of a group, and its unfinished ones.
func removeFiles(fs disk.FS, group uint32, selected func(fileID) bool) error {
	names, err := files.List(fs, filePrefix(group))
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		_, id, ok := parseFileName(name)
		return !ok || !selected(id)
	})
	return cmp.Or(files.Remove(fs, names...), files.RemoveUnfinished(fs, filePrefix(group)))
}

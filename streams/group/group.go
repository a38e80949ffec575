package group

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/journal"
)

// ErrNotLeader is the result of a proposal on a replica that does not lead.
var ErrNotLeader = errors.New("this replica is not the leader")

// ElectionTicks is the least number of ticks that a follower waits for its leader.
// A leader sends a heartbeat at each tick.
const ElectionTicks = 10

const (
	maxMessageSize = 1 << 20  // bytes of entries in a message, unless it has only one
	maxApplySize   = 16 << 20 // the same for Work.Apply
	maxInflight    = 64       // unconfirmed messages with entries for each follower
)

// Message is a message between replicas. It must not be changed.
type Message = *pb.Message

// Envelope carries a message from one node to another.
type Envelope struct {
	Group   uint32
	Health  uint8 // flags that describe the sender; its owner defines them
	Message Message
}

// Options configure a replica.
type Options struct {
	// Group separates the groups that share a journal.
	Group uint16
	// ID identifies the replica, and defaults to the journal's ID. It must never be used again with an empty log.
	ID uint64
	// Voters are the IDs of the first members, and must be the same on all of them. The default
	// is this replica alone. They are ignored if the journal has the group already.
	Voters []uint64
	// Join makes a new replica wait until an existing group adds it, instead of founding a group.
	Join bool
	// CacheSize is how many bytes of applied entries stay in memory for followers that lag.
	// Older entries are read from the journal.
	CacheSize int
}

// Group is a replica. It is not safe for concurrent use.
type Group struct {
	id      uint64
	node    *raft.RawNode
	log     *storage
	busy    bool      // between Next and Written
	applied uint64    // the last index that Next has handed out
	saved   uint64    // the commit index on disk
	held    [][]byte  // the data of the entries of type heldEntry, in order
	compact *Snapshot // waits for the next Work
	err     error
}

// Open recovers a replica from j, or creates it. It may be called once for each group of an open journal.
// The state starts at Snapshot, and the later entries follow in Work.Apply. A sole voter needs no ticks:
// it has applied all entries and leads as soon as Next has no more work.
func Open(j *journal.Journal, opts Options) (*Group, error) {
	id, records := cmp.Or(opts.ID, j.ID()), j.Recovered(opts.Group)
	if len(records) == 0 && !opts.Join {
		voters := slices.Compact(slices.Sorted(slices.Values(opts.Voters)))
		if len(voters) == 0 {
			voters = []uint64{id}
		}
		if voters[0] == 0 || !slices.Contains(voters, id) {
			return nil, fmt.Errorf("group %d: replica %x cannot found a group with the voters %x", opts.Group, id, voters)
		}
		// The first members must be on disk before the first message leaves.
		first := newSnapshot(1, 1, &pb.ConfState{Voters: voters}, nil)
		records = []journal.Record{snapshotRecord(opts.Group, kindRestore, first), hardState{term: 1, commit: 1}.record(opts.Group, 1)}
		if err := j.Append(records); err != nil {
			return nil, err
		}
	}
	g := &Group{id: id, log: &storage{journal: j, group: opts.Group, cacheSize: opts.CacheSize}}
	if err := g.log.replay(records); err != nil {
		return nil, err
	}
	if err := g.guard(g.start); err != nil {
		return nil, err
	}
	return g, nil
}

func (g *Group) start() (err error) {
	g.applied, g.saved = g.log.base(), g.log.hard.commit
	g.node, err = raft.NewRawNode(&raft.Config{
		ID:                        g.id,
		ElectionTick:              ElectionTicks,
		HeartbeatTick:             1,
		Storage:                   g.log,
		Applied:                   g.applied,
		MaxSizePerMsg:             maxMessageSize,
		MaxCommittedSizePerReady:  maxApplySize,
		MaxInflightMsgs:           maxInflight,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	if err != nil {
		return err
	}
	g.campaignIfSoleVoter()
	return g.log.release()
}

// guard runs a call into raft, unless the group has failed. Raft panics when its storage fails or a
// replica has lost entries. That ends the group, but must not end the process.
func (g *Group) guard(call func() error) (err error) {
	if g.err != nil {
		return g.err
	}
	defer func() {
		if p := recover(); p != nil {
			cause := g.log.err
			if cause == nil {
				cause = fmt.Errorf("%v", p)
			}
			err = g.fail(cause)
		}
	}()
	return call()
}

func (g *Group) fail(cause error) error {
	g.err = fmt.Errorf("group %d in %s has failed: %w", g.log.group, g.log.journal.Path(), cause)
	return g.err
}

// Err returns the error that has ended the replica, or nil. A failed replica has no more work.
func (g *Group) Err() error { return g.err }

// Tick advances the replica's time by one heartbeat interval.
func (g *Group) Tick() {
	g.guard(func() error {
		g.node.Tick()
		return nil
	})
}

// Step takes a message from another replica. It ignores messages for another identity, such as the one
// that this node had before it lost its disk. If m has a snapshot, all that the snapshot refers to must
// already be on this node's disk.
func (g *Group) Step(m Message) {
	if m.GetTo() == g.id && m.GetType() != pb.MsgProp {
		g.guard(func() error { return g.node.Step(m) }) // Raft returns an error for a message that it ignores.
	}
}

// heldEntry is the type of an entry whose data waits in Group.held. Raft copies the data of each
// proposal, and needs it only to size messages. So Propose passes only the position in held, and
// Next fills the data in before anybody sees the entry.
const heldEntry pb.EntryType = -1

// Propose appends an entry to the log. It appears in Work.Apply when a majority has it on disk; a change
// of leader may lose it. The entry must not be empty, and must never be changed afterwards.
func (g *Group) Propose(entry []byte) error {
	if len(entry) == 0 || len(entry) > journal.MaxData {
		return fmt.Errorf("invalid entry size %d", len(entry))
	}
	return g.propose(func() error {
		stub := &pb.Entry{Type: heldEntry.Enum(), Data: le.AppendUint32(nil, uint32(len(g.held)))}
		err := g.node.Step(&pb.Message{Type: pb.MsgProp.Enum(), From: &g.id, Entries: []*pb.Entry{stub}})
		if err == nil {
			g.held = append(g.held, entry)
		}
		return err
	})
}

func (g *Group) propose(call func() error) error {
	err := g.guard(call)
	if err == raft.ErrProposalDropped {
		return ErrNotLeader
	}
	return err
}

// ReadIndex asks the leader for its commit index, which it confirms with a round of heartbeats. The response appears
// in Work.Reads with the same token, unless a message is lost.
func (g *Group) ReadIndex(token uint64) {
	g.guard(func() error {
		g.node.ReadIndex(le.AppendUint64(nil, token))
		return nil
	})
}

// Snapshot is the state after all entries up to Index. Data is empty for a new group.
type Snapshot struct {
	Index uint64
	Data  []byte
}

// Snapshot returns the last snapshot that is on disk.
func (g *Group) Snapshot() Snapshot { return Snapshot{g.log.base(), g.log.snapshot.GetData()} }

// Compact replaces the log up to index, which must be applied, with a snapshot. The next Work writes it
// and says so in Compacted; then the journal can recycle the space. A newer snapshot, local or from the
// leader, supersedes it. The data must never be changed afterwards.
func (g *Group) Compact(index uint64, data []byte) error {
	if index > g.applied {
		return fmt.Errorf("cannot compact up to entry %d: the last applied entry is %d", index, g.applied)
	}
	if g.compact == nil || index >= g.compact.Index {
		g.compact = &Snapshot{index, data}
	}
	return g.err
}

// SnapshotSent reports the end of the transfer of a message with a snapshot. It must be called for each
// such message, because the leader sends that follower no entries until then.
func (g *Group) SnapshotSent(to uint64, delivered bool) {
	status := raft.SnapshotFailure
	if delivered {
		status = raft.SnapshotFinish
	}
	g.guard(func() error {
		g.node.ReportSnapshot(to, status)
		return nil
	})
}

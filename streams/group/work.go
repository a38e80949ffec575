package group

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/journal"
)

// Entry is a committed entry. The receiver may keep Data, but must not change it.
type Entry struct {
	Index, Term uint64
	Data        []byte
}

// Read is the response to ReadIndex: a state that has applied Index has all that was committed before the call.
type Read struct{ Token, Index uint64 }

// Work is what the owner of a replica must do, in the order of the fields.
type Work struct {
	// Send may leave at once. A leader's own copy of an entry counts only after Written, so its disk
	// works at the same time as those of the followers.
	Send []Message
	// Write must go to the journal in one Append. All further fields wait until that has succeeded.
	Write []journal.Record
	// After has the messages that promise something: votes, and confirmations of entries.
	After []Message
	// Restore, unless it is nil, is a snapshot from the leader that replaces the state.
	Restore *Snapshot
	// Apply has the next committed entries. Raft's own entries are left out, so indexes have gaps.
	Apply []Entry
	// Reads has the responses to ReadIndex.
	Reads []Read
	// Compacted is the index of the snapshot from Compact that Write contains, or 0.
	Compacted uint64

	ready    raft.Ready
	snapshot *pb.Snapshot // the snapshot in Write
}

// Next returns the next work, if there is any. There is none until the previous work is Written.
// The other methods may be called in the meantime.
func (g *Group) Next() (w Work, ok bool) {
	if g.busy || g.err != nil || g.compact == nil && !g.node.HasReady() {
		return Work{}, false
	}
	err := g.guard(func() error {
		w.ready = g.node.Ready()
		g.fillHeld(w.ready)
		g.addRecords(&w)
		w.addMessages()
		if committed := w.ready.CommittedEntries; len(committed) > 0 {
			w.Apply, g.applied = proposed(committed), committed[len(committed)-1].GetIndex()
		}
		for _, r := range w.ready.ReadStates {
			if len(r.RequestCtx) == 8 {
				w.Reads = append(w.Reads, Read{le.Uint64(r.RequestCtx), r.Index})
			}
		}
		return nil
	})
	if err != nil {
		return Work{}, false
	}
	g.busy = true
	return w, true
}

// fillHeld gives the proposed entries their data. A message may have some that a new leader has already replaced in the log.
func (g *Group) fillHeld(ready raft.Ready) {
	fill := func(entries []*pb.Entry) {
		for _, e := range entries {
			if e.GetType() == heldEntry {
				e.Type, e.Data = nil, g.held[le.Uint32(e.Data)]
			}
		}
	}
	fill(ready.Entries)
	for _, m := range ready.Messages {
		fill(m.Entries)
	}
	g.held = slices.Delete(g.held, 0, len(g.held))
}

// proposed returns the entries that come from Propose.
func proposed(entries []*pb.Entry) (list []Entry) {
	for _, e := range entries {
		if e.GetType() == pb.EntryNormal && len(e.Data) > 0 {
			list = append(list, Entry{e.GetIndex(), e.GetTerm(), e.Data})
		}
	}
	return list
}

func (w *Work) addMessages() {
	for _, m := range w.ready.Messages {
		switch m.GetType() {
		case pb.MsgApp, pb.MsgSnap, pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgReadIndex, pb.MsgReadIndexResp:
			w.Send = append(w.Send, m)
		default:
			w.After = append(w.After, m)
		}
	}
}

func (g *Group) addRecords(w *Work) {
	s, base := g.log, g.log.base()
	if !raft.IsEmptySnap(w.ready.Snapshot) {
		w.snapshot, base = w.ready.Snapshot, w.ready.Snapshot.GetMetadata().GetIndex()
		w.Restore, g.applied = &Snapshot{base, w.snapshot.Data}, base
		w.Write = append(w.Write, snapshotRecord(s.group, kindRestore, w.snapshot))
	} else if c := g.compact; c != nil && c.Index >= max(base, 1) {
		term, _ := s.Term(c.Index) // Compact has checked the upper bound.
		w.snapshot, w.Compacted, base = newSnapshot(c.Index, term, s.membersAt(c.Index), c.Data), c.Index, c.Index
		w.Write = append(w.Write, snapshotRecord(s.group, kindCompact, w.snapshot))
	}
	g.compact = nil

	for _, e := range w.ready.Entries {
		w.Write = append(w.Write, entryRecord(s.group, e))
	}

	if h := w.ready.HardState; !raft.IsEmptyHardState(h) {
		s.hard = hardState{h.GetTerm(), h.GetVote(), h.GetCommit()}
	}
	// A new commit index alone is not worth a sync, because a restart can learn it again. The exception
	// is a change of members: a replica that forgets it may wait for the votes of members that are gone.
	needed := w.ready.MustSync || len(w.Write) > 0
	for _, e := range w.ready.CommittedEntries {
		needed = needed || e.GetType() != pb.EntryNormal
	}
	if needed {
		w.Write, g.saved = append(w.Write, s.hard.record(s.group, base)), s.hard.commit
	}
}

// Written reports that w.Write is on disk. After a snapshot it releases the older records, which may
// wait for a sync of the journal.
func (g *Group) Written(w Work) {
	g.busy = false
	g.guard(func() error {
		if w.snapshot != nil {
			g.log.setSnapshot(w.snapshot, w.Restore != nil)
			if err := g.log.release(); err != nil {
				return g.fail(err)
			}
		}
		for _, e := range w.ready.Entries {
			g.log.append(e)
		}
		for _, e := range w.ready.CommittedEntries {
			if e.GetType() == pb.EntryNormal {
				continue
			}
			if err := g.changeMembers(e); err != nil {
				return g.fail(err)
			}
		}
		g.node.Advance(w.ready)
		g.log.evict(g.applied)
		g.campaignIfSoleVoter()
		return nil
	})
}

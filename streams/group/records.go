package group

import (
	"encoding/binary"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/disk"
	"shoal/streams/journal"
)

// The kinds of journal records. An entry has its own index, and replaces all entries from there on.
// The other records have the index after the last snapshot, so the next snapshot releases them.
// Numbers in the data are little-endian.
const (
	kindEntry   = 1 + iota // an entry from Propose, or the empty one of a new leader
	kindMembers            // an entry with a raftpb.ConfChange
	kindState              // vote 8, commit index 8
	kindCompact            // a snapshot: voters and learners (each a count 2 and IDs 8), then its data
	kindRestore            // the same, but it also discards the entries after it
)

var le = binary.LittleEndian

// hardState is what a replica has promised. It is part of every write.
type hardState struct{ term, vote, commit uint64 }

func (h hardState) record(group uint16, base uint64) journal.Record {
	data := le.AppendUint64(le.AppendUint64(make([]byte, 0, 16), h.vote), h.commit)
	return journal.Record{Group: group, Kind: kindState, Index: base + 1, Term: h.term, Data: data}
}

func entryRecord(group uint16, e *pb.Entry) journal.Record {
	r := journal.Record{Group: group, Kind: kindEntry, Index: e.GetIndex(), Term: e.GetTerm(), Data: e.Data}
	if e.GetType() != pb.EntryNormal {
		r.Kind = kindMembers
	}
	return r
}

func isEntry(r journal.Record) bool { return r.Kind == kindEntry || r.Kind == kindMembers }

func parseEntry(r journal.Record) *pb.Entry {
	e := &pb.Entry{Index: new(r.Index), Term: new(r.Term), Data: r.Data}
	if r.Kind == kindMembers {
		e.Type = pb.EntryConfChange.Enum()
	}
	return e
}

func newSnapshot(index, term uint64, members *pb.ConfState, data []byte) *pb.Snapshot {
	return &pb.Snapshot{Data: data, Metadata: &pb.SnapshotMetadata{Index: &index, Term: &term, ConfState: pb.EnsureConfState(members)}}
}

func snapshotRecord(group uint16, kind uint8, s *pb.Snapshot) journal.Record {
	m := s.GetMetadata()
	var data []byte
	for _, ids := range [][]uint64{m.GetConfState().GetVoters(), m.GetConfState().GetLearners()} {
		data = le.AppendUint16(data, uint16(len(ids)))
		for _, id := range ids {
			data = le.AppendUint64(data, id)
		}
	}
	return journal.Record{Group: group, Kind: kind, Index: m.GetIndex() + 1, Term: m.GetTerm(), Data: append(data, s.Data...)}
}

func parseSnapshot(r journal.Record) (s *pb.Snapshot, ok bool) {
	members, b := new(pb.ConfState), r.Data
	for _, ids := range []*[]uint64{&members.Voters, &members.Learners} {
		if len(b) < 2 || len(b) < 2+8*int(le.Uint16(b)) {
			return nil, false
		}
		count := le.Uint16(b)
		for b = b[2:]; count > 0; count-- {
			*ids, b = append(*ids, le.Uint64(b)), b[8:]
		}
	}
	return newSnapshot(r.Index-1, r.Term, members, append([]byte(nil), b...)), r.Index > 1
}

// replay rebuilds the storage from the records of the journal. Entries after the last snapshot may have
// been written before it, so it looks for that snapshot first.
func (s *storage) replay(records []journal.Record) error {
	s.snapshot = newSnapshot(0, 0, nil, nil)
	for _, r := range slices.Backward(records) {
		if r.Kind == kindCompact || r.Kind == kindRestore {
			var ok bool
			if s.snapshot, ok = parseSnapshot(r); !ok {
				return s.damaged("has an invalid snapshot")
			}
			break
		}
	}
	for i, r := range slices.Backward(records) {
		if r.Kind == kindRestore { // Only parts of the earlier records may be left.
			records = records[i:]
			break
		}
	}
	for _, r := range records {
		switch {
		case r.Kind == kindRestore, isEntry(r) && r.Index <= s.base():
			s.slots = nil
		case isEntry(r) && r.Index > s.last()+1:
			return s.damaged("lacks entry %d", s.last()+1)
		case isEntry(r):
			s.append(parseEntry(r))
		case r.Kind == kindState && len(r.Data) == 16:
			s.hard = hardState{r.Term, le.Uint64(r.Data), le.Uint64(r.Data[8:])}
		case r.Kind != kindCompact:
			return fmt.Errorf("%s was %w (unknown record of kind %d): run that version", s.journal.Path(), disk.ErrVersion, r.Kind)
		}
	}
	if s.hard.commit < s.base() || s.hard.commit > s.last() {
		return s.damaged("has the commit index %d outside its log", s.hard.commit)
	}
	return nil
}

func (s *storage) damaged(format string, args ...any) error {
	return fmt.Errorf("%s is %w (group %d %s): restore the store directory from a backup, or move it away to start empty",
		s.journal.Path(), disk.ErrDamaged, s.group, fmt.Sprintf(format, args...))
}

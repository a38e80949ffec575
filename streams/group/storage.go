package group

import (
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/journal"
)

// entryOverhead is an upper bound for the encoded size of an entry without its data.
const entryOverhead = 32

// storage is the raft.Storage on a journal. It holds the log as far as it is on disk.
type storage struct {
	journal  *journal.Journal
	group    uint16
	hard     hardState
	snapshot *pb.Snapshot
	slots    []slot       // the entries after the snapshot
	changes  []membership // the applied changes of members after the snapshot
	err      error        // why a read has failed

	// The applied entries in memory are slots[evicted:counted], and have cached bytes.
	evicted, counted  int
	cached, cacheSize int
}

// slot is the part of an entry that stays in memory.
type slot struct {
	term  uint64
	size  int
	entry *pb.Entry // nil if it is only in the journal
}

// membership is the members from an index on.
type membership struct {
	index   uint64
	members *pb.ConfState
}

// base returns the index of the snapshot.
func (s *storage) base() uint64 { return s.snapshot.GetMetadata().GetIndex() }
func (s *storage) last() uint64 { return s.base() + uint64(len(s.slots)) }

func (s *storage) members() *pb.ConfState { return s.membersAt(s.last()) }

func (s *storage) membersAt(index uint64) *pb.ConfState {
	for _, c := range slices.Backward(s.changes) {
		if c.index <= index {
			return c.members
		}
	}
	return s.snapshot.GetMetadata().GetConfState()
}

// isSnapshotStale reports whether a member was added after the snapshot.
func (s *storage) isSnapshotStale() bool {
	isNew := func(id uint64) bool { return !isMember(s.membersAt(0), id) }
	return slices.ContainsFunc(s.members().Learners, isNew) || slices.ContainsFunc(s.members().Voters, isNew)
}

// append replaces all entries from the index of e on.
func (s *storage) append(e *pb.Entry) {
	s.slots = append(s.slots[:e.GetIndex()-s.base()-1], slot{e.GetTerm(), entryOverhead + len(e.Data), e})
}

// evict drops the oldest applied entries from memory until the others fit in the cache.
func (s *storage) evict(applied uint64) {
	for ; s.counted < int(applied-s.base()); s.counted++ {
		s.cached += s.slots[s.counted].size
	}
	for ; s.cached > max(0, s.cacheSize); s.evicted++ {
		s.cached -= s.slots[s.evicted].size
		s.slots[s.evicted].entry = nil
	}
}

// setSnapshot drops the entries that the snapshot covers, or all entries if it comes from the leader.
func (s *storage) setSnapshot(snapshot *pb.Snapshot, fromLeader bool) {
	index := snapshot.GetMetadata().GetIndex()
	if fromLeader {
		s.slots = nil
	} else {
		s.slots = slices.Delete(s.slots, 0, int(index-s.base()))
	}
	s.changes = slices.DeleteFunc(s.changes, func(c membership) bool { return c.index <= index })
	s.snapshot, s.evicted, s.counted, s.cached = snapshot, 0, 0, 0
}

func (s *storage) release() error { return s.journal.Release(s.group, s.base()+1) }

func (s *storage) InitialState() (*pb.HardState, *pb.ConfState, error) {
	return &pb.HardState{Term: new(s.hard.term), Vote: new(s.hard.vote), Commit: new(s.hard.commit)}, s.members(), nil
}

func (s *storage) FirstIndex() (uint64, error) { return s.base() + 1, nil }
func (s *storage) LastIndex() (uint64, error)  { return s.last(), nil }

func (s *storage) Snapshot() (*pb.Snapshot, error) {
	if s.isSnapshotStale() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return s.snapshot, nil
}

func (s *storage) Term(index uint64) (uint64, error) {
	switch {
	case index < s.base():
		return 0, raft.ErrCompacted
	case index == s.base():
		return s.snapshot.GetMetadata().GetTerm(), nil
	case index > s.last():
		return 0, raft.ErrUnavailable
	}
	return s.slots[index-s.base()-1].term, nil
}

func (s *storage) Entries(from, to, maxSize uint64) ([]*pb.Entry, error) {
	if from <= s.base() {
		return nil, raft.ErrCompacted
	}
	if to > s.last()+1 {
		return nil, raft.ErrUnavailable
	}
	var entries []*pb.Entry
	var size uint64
	missing := 0 // The entries that are only in the journal come first.
	for _, slot := range s.slots[from-s.base()-1 : to-s.base()-1] {
		if size += uint64(slot.size); size > maxSize && len(entries) > 0 {
			break
		}
		if entries = append(entries, slot.entry); slot.entry == nil {
			missing = len(entries)
		}
	}
	if missing > 0 {
		if s.err = s.read(entries[:missing], from); s.err != nil {
			return nil, s.err
		}
	}
	return entries, nil
}

// read fills entries from the journal. They are committed, so the last record with each index counts.
func (s *storage) read(entries []*pb.Entry, from uint64) error {
	records, err := s.journal.Read(s.group, from, from+uint64(len(entries)))
	if err != nil {
		return err
	}
	for _, r := range records {
		if isEntry(r) {
			entries[r.Index-from] = parseEntry(r)
		}
	}
	if i := slices.Index(entries, nil); i >= 0 {
		return s.damaged("lacks entry %d", from+uint64(i))
	}
	return nil
}

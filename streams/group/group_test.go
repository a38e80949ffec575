package group

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/goleak"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
	"shoal/streams/journal"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openJournal(t testing.TB, fs disk.FS) *journal.Journal {
	t.Helper()
	j, err := journal.Open(fs, journal.Options{SegmentSize: 32 << 10})
	must(t, err)
	t.Cleanup(func() { j.Close() })
	return j
}

func open(t testing.TB, j *journal.Journal, opts Options) *Group {
	t.Helper()
	g, err := Open(j, opts)
	must(t, err)
	return g
}

// drain does all work except sending, and returns the applied entries.
func drain(t testing.TB, g *Group) (applied []Entry) {
	t.Helper()
	for w, ok := g.Next(); ok; w, ok = g.Next() {
		must(t, g.log.journal.Append(w.Write))
		applied = append(applied, w.Apply...)
		g.Written(w)
	}
	must(t, g.Err())
	return applied
}

func TestSoleVoterOnARealDisk(t *testing.T) {
	dir, err := disk.Open(t.TempDir())
	must(t, err)
	defer dir.Close()
	j := openJournal(t, dir)
	g := open(t, j, Options{Group: 1})
	drain(t, g)
	var all []Entry
	for i := range 20 {
		entry, syncs := fmt.Append(nil, i), j.Stats().Syncs
		must(t, g.Propose(entry))
		must(t, g.Propose(entry))
		applied := drain(t, g)
		if len(applied) != 2 || &applied[0].Data[0] != &entry[0] {
			t.Fatalf("applied %v, want the proposed bytes themselves, twice", applied)
		}
		if n := j.Stats().Syncs - syncs; n != 1 {
			t.Fatalf("a round took %d syncs", n)
		}
		all = append(all, applied...)
	}
	if slices.ContainsFunc(g.log.slots, func(s slot) bool { return s.entry != nil }) {
		t.Error("applied entries stay in memory")
	}
	used := j.Stats().Used
	must(t, g.Compact(all[30].Index, []byte("state")))
	drain(t, g)
	if j.Stats().Used >= used {
		t.Error("Compact has released nothing")
	}
	must(t, j.Close())

	g = open(t, openJournal(t, dir), Options{Group: 1})
	if s := g.Snapshot(); s.Index != all[30].Index || string(s.Data) != "state" {
		t.Errorf("recovered the snapshot %v", s)
	}
	if got := drain(t, g); fmt.Sprint(got) != fmt.Sprint(all[31:]) {
		t.Errorf("recovered %v, want %v", got, all[31:])
	}
	must(t, g.Propose([]byte("more")))
}

func TestRefusals(t *testing.T) {
	j := openJournal(t, disktest.New(1).FS())
	leader, joiner := open(t, j, Options{Group: 1}), open(t, j, Options{Group: 2, Join: true})
	drain(t, leader)
	must(t, leader.AddLearner(2))
	drain(t, leader)
	_, stranger := Open(j, Options{Group: 3, Voters: []uint64{2, 4}})
	for _, c := range []struct {
		err  error
		want string
	}{
		{stranger, "cannot found a group"},
		{joiner.Propose([]byte("a")), ErrNotLeader.Error()},
		{joiner.Promote(2, 1), ErrNotLeader.Error()},
		{leader.Propose(nil), "invalid entry size"},
		{leader.Compact(99, nil), "cannot compact"},
		{leader.AddLearner(j.ID()), "cannot be a new member"},
		{leader.Promote(2, 1), ErrBehind.Error()},
		{leader.Promote(4, 1), "not a learner"},
		{leader.Remove(j.ID()), "last voter"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("got %v, want %q", c.err, c.want)
		}
	}
}

func TestLostEntriesFailTheGroupWithoutAPanic(t *testing.T) {
	j := openJournal(t, disktest.New(1).FS())
	g := open(t, j, Options{Voters: []uint64{j.ID(), 2, 4}})
	heartbeat := func(to uint64) Message {
		return &pb.Message{Type: pb.MsgHeartbeat.Enum(), To: &to, From: new(uint64(2)), Term: new(uint64(5)), Commit: new(uint64(99))}
	}
	g.Step(heartbeat(4))
	must(t, g.Err())
	g.Step(heartbeat(j.ID()))
	if _, ok := g.Next(); ok || g.Err() == nil || !errors.Is(g.Propose([]byte("a")), g.Err()) {
		t.Errorf("the group goes on: %v", g.Err())
	}
}

func TestReplay(t *testing.T) {
	entry := func(index, term uint64) journal.Record {
		return journal.Record{Kind: kindEntry, Index: index, Term: term}
	}
	snapshot := func(kind uint8) journal.Record { return snapshotRecord(0, kind, newSnapshot(3, 2, nil, nil)) }
	j := openJournal(t, disktest.New(1).FS())
	for _, c := range []struct {
		name    string
		records []journal.Record
		last    uint64
		err     error
	}{
		{"entries before their snapshot", []journal.Record{entry(4, 2), entry(5, 2), snapshot(kindCompact)}, 5, nil},
		{"replaced entries", []journal.Record{snapshot(kindCompact), entry(4, 2), entry(5, 2), entry(4, 3)}, 4, nil},
		{"replaced by a compacted entry", []journal.Record{entry(4, 1), entry(3, 2), snapshot(kindCompact)}, 3, nil},
		{"snapshot from the leader", []journal.Record{entry(4, 1), snapshot(kindRestore)}, 3, nil},
		{"gap", []journal.Record{snapshot(kindCompact), entry(5, 2)}, 3, disk.ErrDamaged},
		{"no snapshot", nil, 0, disk.ErrDamaged},
		{"unknown kind", []journal.Record{{Kind: 99}}, 0, disk.ErrVersion},
	} {
		s := storage{journal: j}
		if err := s.replay(append(c.records, hardState{term: 3, commit: 3}.record(0, 3))); !errors.Is(err, c.err) || s.last() != c.last {
			t.Errorf("%s: last index %d, error %v; want %d, %v", c.name, s.last(), err, c.last, c.err)
		}
	}
}

// FuzzOpen appends records to the log of a group. Each is a kind, an index, a term, a length and data.
func FuzzOpen(f *testing.F) {
	f.Add([]byte{kindEntry, 2, 1, 1, 'a', kindMembers, 3, 1, 4, 16, 3, 24, 2})
	f.Add([]byte{kindCompact, 2, 1, 12, 1, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0})
	f.Add(append([]byte{kindState, 2, 7, 16, 0, 0, 0, 0, 0, 0, 0, 0, 1}, make([]byte, 7)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := disktest.New(1)
		j := openJournal(t, d.FS())
		open(t, j, Options{})
		var records []journal.Record
		for len(b) >= 4 {
			end := min(len(b), 4+int(b[3]))
			records = append(records, journal.Record{Kind: b[0], Index: uint64(int8(b[1])), Term: uint64(b[2]), Data: b[4:end]})
			b = b[end:]
		}
		must(t, j.Append(records))
		d.Kill()
		g, err := Open(openJournal(t, d.FS()), Options{})
		if err != nil {
			return
		}
		for range 100 {
			w, ok := g.Next()
			if g.Status(); !ok {
				return
			}
			g.Written(w)
		}
		t.Error("the work does not end")
	})
}

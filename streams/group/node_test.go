package group

import (
	"errors"
	"hash/crc32"
	"slices"
	"syscall"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
	"shoal/streams/journal"
)

// state is the state machine of the simulation.
type state struct {
	index, count uint64
	hash         uint32
}

func (s state) encode() []byte {
	return le.AppendUint32(le.AppendUint64(le.AppendUint64(nil, s.index), s.count), s.hash)
}

// node is a machine of the simulation. It uses its replica as a server would, and checks the results.
type node struct {
	*cluster
	number  int
	id      uint64
	ids     []uint64 // all identities that it has had: messages for them still arrive here
	disk    *disktest.Disk
	faulty  bool // a crash or a failed sync is due
	flipped bool

	journal *journal.Journal
	group   *Group // nil while the node is down
	pending *Work  // sent, but not written
	state   state
	durable *storage // the log after the last write; nil if a crash has interrupted a later one
}

func (n *node) newDisk() {
	n.stop()
	n.disk, n.flipped, n.durable = disktest.New(n.Uint64()), false, nil
	n.disk.DropSyncs(n.droppedSync)
	j, err := journal.Open(n.disk.FS(), journal.Options{SegmentSize: int64(3+n.IntN(6)) * disk.PageSize})
	require(err == nil, "%v", err)
	n.id, n.ids = j.ID(), append(n.ids, j.ID())
}

func (n *node) flipBit() {
	if names, err := n.disk.FS().List(); err == nil {
		n.disk.FlipBit(names[n.IntN(len(names))], n.Int64())
		n.flipped = true
	}
}

func (n *node) stop() { n.group, n.pending, n.faulty = nil, nil, false }

func (n *node) crash() {
	[]func(){n.disk.Kill, n.disk.PowerCut, n.disk.PowerCut}[n.IntN(3)]()
	n.stop()
	n.events["crashes"]++
}

// survives handles an error of the journal or the group. Each must have an injected fault as its cause.
func (n *node) survives(err error) bool {
	switch {
	case err == nil:
		return true
	case errors.Is(err, disk.ErrDamaged):
		require(n.flipped, "false alarm: %v", err)
		n.events["damage reported"]++
		n.newDisk()
	case disk.IsFull(err):
		n.events["full"]++
	default:
		isDiskError := errors.Is(err, disktest.ErrCrashed) || errors.Is(err, syscall.EIO) || n.journal != nil && n.journal.Err() != nil
		require(n.faulty && isDiskError, "node %d: %v", n.number, err)
		n.crash()
	}
	return false
}

func (n *node) start() {
	var err error
	if n.journal, err = journal.Open(n.disk.FS(), journal.Options{}); !n.survives(err) {
		return
	}
	n.group, err = Open(n.journal, Options{Group: 1, Voters: n.founders, Join: len(n.ids) > 1, CacheSize: n.IntN(3) * 200})
	if n.survives(err) {
		n.restore(n.group.Snapshot())
		n.checkRecovery()
		n.checkMembers()
	}
}

// checkRecovery compares a restarted replica with what it knew before. A difference does harm only in
// rare histories, so waiting for that harm would miss it.
func (n *node) checkRecovery() {
	now := n.group.log
	for key, candidate := range n.votes {
		kept := now.hard.term > key[1] || now.hard.term == key[1] && now.hard.vote == candidate
		require(key[0] != n.id || kept, "node %d has forgotten a vote", n.number)
	}
	if old := n.durable; old != nil {
		same := slices.EqualFunc(old.slots, now.slots, func(a, b slot) bool { return a.term == b.term && a.size == b.size })
		require(same && old.base() == now.base(), "node %d has recovered a different log", n.number)
		for _, c := range old.changes {
			require(c.index <= now.hard.commit, "node %d has forgotten a change of members", n.number)
		}
	}
}

// checkMembers checks that all replicas have the same members at the same index.
func (n *node) checkMembers() {
	s, hash := n.group.Status(), uint64(1)
	for _, id := range slices.Concat(s.Voters, []uint64{0}, s.Learners) {
		hash = hash*31 + id
	}
	require(setOnce(n.members, s.Applied, hash), "node %d has different members at %d", n.number, s.Applied)
}

func (n *node) restore(s Snapshot) {
	n.state = state{}
	if len(s.Data) > 0 {
		n.state = state{le.Uint64(s.Data), le.Uint64(s.Data[8:]), le.Uint32(s.Data[16:])}
	}
	require(n.state == n.stateAt(s.Index), "node %d has a wrong snapshot at %d", n.number, s.Index)
}

func (c *cluster) stateAt(index uint64) state {
	for _, s := range slices.Backward(c.log) {
		if s.index <= index {
			return s
		}
	}
	return state{}
}

// work does one half of a Work, so that anything can happen while a write is under way.
func (n *node) work() {
	if n.group == nil || !n.survives(n.group.Err()) {
		return
	}
	if n.pending == nil {
		w, ok := n.group.Next()
		if !ok {
			return
		}
		if n.pending = new(w); n.answerEarly {
			n.send(w.After)
		}
		if n.send(w.Send); len(w.Write) > 0 {
			return
		}
	}
	w := *n.pending
	if n.durable = nil; !n.survives(n.journal.Append(w.Write)) {
		return
	}
	n.send(w.After)
	if w.Restore != nil {
		n.restore(*w.Restore)
		n.events["restored"]++
	}
	for _, e := range w.Apply {
		n.apply(e)
	}
	n.group.Written(w)
	if n.pending = nil; n.group.Err() == nil {
		n.durable = n.group.log
		n.checkMembers()
	}
}

func (n *node) apply(e Entry) {
	require(e.Index > n.state.index, "node %d applies entry %d again", n.number, e.Index)
	n.state = state{e.Index, n.state.count + 1, crc32.Update(n.state.hash, crc32.IEEETable, e.Data)}
	if int(n.state.count) > len(n.log) {
		serial := le.Uint64(e.Data)
		require(slices.Equal(n.proposals[serial], e.Data), "entry %d is changed or doubled", e.Index)
		n.log, n.proposals[serial] = append(n.log, n.state), nil
		n.events["applied"]++
	}
	want := n.log[n.state.count-1]
	require(n.state == want, "node %d has lost or replaced the acknowledged entry %d", n.number, want.index)
}

func (n *node) send(messages []Message) {
	for _, m := range messages {
		switch {
		case m.GetType() == pb.MsgApp:
			require(setOnce(n.leaders, m.GetTerm(), n.id), "term %d has two leaders", m.GetTerm())
		case m.GetType() == pb.MsgVoteResp && !m.GetReject():
			require(setOnce(n.votes, [2]uint64{n.id, m.GetTerm()}, m.GetTo()), "node %d votes twice", n.number)
		}
		to := slices.IndexFunc(n.nodes, func(to *node) bool { return slices.Contains(to.ids, m.GetTo()) })
		n.network = append(n.network, packet{n, n.nodes[to], m})
	}
}

// setOnce sets a key and reports whether it had no other value.
func setOnce[K comparable](m map[K]uint64, key K, value uint64) bool {
	old := m[key]
	m[key] = value
	return old == 0 || old == value
}

func (n *node) propose() {
	for i := 1 + n.IntN(3); i > 0 && n.group.Status().Leader == n.id; i-- {
		entry := le.AppendUint64(nil, uint64(len(n.proposals)))
		if n.IntN(8) == 0 {
			entry = slices.Repeat(entry, 1+n.IntN(1200)) // A write of several pages can tear.
		}
		n.proposals = append(n.proposals, entry)
		n.group.Propose(entry)
	}
}

// compact takes a snapshot that may lag behind, as one does that is written in the background.
func (n *node) compact() {
	if n.pending == nil && n.state.count%4 == 3 && !n.group.Status().NeedsSnapshot {
		n.survives(n.group.Rewrite())
	} else if n.pending == nil {
		index := n.group.Status().Applied
		index -= min(index, n.Uint64N(3))
		n.group.Compact(index, n.stateAt(index).encode())
	}
}

// manage lets a leader take the next step in replacing a member whose disk is lost.
func (n *node) manage() {
	s, v := n.group.Status(), n.victim
	if s.Leader != n.id {
		return
	}
	if s.NeedsSnapshot {
		n.compact()
	}
	if v == nil {
		return
	}
	members := slices.Concat(s.Learners, s.Voters)
	switch gone := slices.IndexFunc(members, n.isGone); {
	case !slices.Contains(members, v.id):
		n.group.AddLearner(v.id)
	case slices.Contains(s.Learners, v.id):
		n.group.Promote(v.id, s.Applied)
	case gone >= 0:
		n.group.Remove(members[gone])
	case !v.flipped && n.isComplete():
		n.victim = nil
		n.events["replaced"]++
	}
}

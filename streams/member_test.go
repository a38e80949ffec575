package streams

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"shoal/streams/api"
	"shoal/streams/disk/disktest"
	"shoal/streams/files"
	"shoal/streams/group"
	"shoal/streams/journal"
)

func TestCutOffLeader(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.fill(5)
		old := c.leader()
		s := old.stream()
		equal(t, codeOf(c.nodes[1].publish(c.nodes[1].stream(), "s", "")), api.CodeUnavailable)
		c.connect(old, false)
		result := make(chan Result)
		go func() { result <- old.publish(s, "s", "never committed") }()
		equal(t, old.shared().Sync(c.soon()), context.DeadlineExceeded)
		equal(t, codeOf(<-result), api.CodeUnavailable)
		c.fill(50) // The old leader needs a snapshot.
		c.connect(old, true)
		check(t, c.leader().shared().Transfer(c.soon(), old.shared().Status().Member))
		equal(t, c.leader(), old)
		equal(t, codeOf(old.publish(s, "s", "through a handle of the first leadership")), api.CodeUnavailable)
		c.fill(20)
		c.verify(75)
		equal(t, old.Stats().Mismatches+old.Stats().Healed, 0)
	})
}

func TestLoneReplicaKeepsWhatItHadApplied(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.fill(2)
		pass(time.Second)
		for _, n := range c.nodes {
			c.crash(n)
		}
		n := c.nodes[2]
		c.start(n)
		n.verifyStream(n.stream(), 2)
	})
}

func TestTransferCommitsTheQueue(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		old.NewPublisher(nil).Add(old.stream(), &Pub{Subject: []byte("s.1"), Payload: []byte(payloadOf(1))})
		start := time.Now()
		check(t, old.shared().Transfer(c.soon(), 0))
		equal(t, time.Since(start), 0)
		c.verify(1)
	})
}

func TestBusyLeaderSparesOneFollower(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		pass(time.Second)
		leader, seq := c.leader(), uint64(0)
		burst := func() time.Duration {
			start := time.Now()
			seq += 2
			leader.NewPublisher(nil).Add(leader.stream(), &Pub{Subject: fmt.Append(nil, "s.", (seq-1)%10), Payload: []byte(payloadOf(seq - 1))})
			equal(t, leader.publish(leader.stream(), fmt.Sprint("s.", seq%10), payloadOf(seq)).Seq, seq)
			synctest.Wait()
			return time.Since(start)
		}
		quick, spare := c.nodes[1], c.nodes[2]
		if spare.ID() < quick.ID() {
			quick, spare = spare, quick
		}
		syncs := spare.Stats().Syncs
		equal(t, burst()+burst()+burst(), 0)
		pass(maxDelay)
		equal(t, spare.Stats().Syncs, syncs+1)
		equal(t, spare.stream().State().LastSeq, seq)

		c.connect(quick, false)
		equal(t, burst(), maxDelay)
		equal(t, burst(), 0)
		c.connect(quick, true)
		c.verify(int(seq))
	})
}

func TestBusyLeaderKeepsTheLead(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		leader := c.leader()
		s := leader.stream()
		s.SetOrigin("x", 1, func(Result) { time.Sleep(3 * time.Second) })
		pass(4 * time.Second)
		for _, n := range c.nodes[1:] {
			time.AfterFunc(time.Second, n.disk.Hang())
		}
		leader.fill(s, 1)
		pass(time.Second)
		equal(t, s.IsLeader(), true)
	})
}

func TestHangingLeaderIsReplaced(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		old := c.leader()
		resume := old.disk.Hang()
		defer resume()
		old.stream().SetOrigin("x", 1, nil)
		pass(5 * time.Second)
		equal(t, old.stream().IsLeader(), false)
		equal(t, old.Stats().Stalled, 5*time.Second)
		c.fill(3)
		resume()
		c.verify(3)
	})
}

func TestFullReplicas(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.fill(30)
		old := c.leader()
		old.disk.SetCapacity(old.disk.Used())
		pass(time.Second)
		equal(t, codeOf(old.publish(old.stream(), "s", "")), api.CodeInsufficientResources)
		c.fill(60)
		leader := c.leader()
		for _, n := range c.nodes {
			if n != leader {
				n.disk.SetCapacity(n.disk.Used())
			}
		}
		pass(time.Second)
		equal(t, codeOf(leader.publish(leader.stream(), "s", "")), api.CodeInsufficientResources)
		leader.do(func(done func(Result)) { leader.stream().Purge("", 0, 0, done) })
		old.disk.SetCapacity(-1)
		pass(2 * time.Second)
		c.fill(1)
		c.verify(1)
	})
}

func TestHealing(t *testing.T) {
	for name, damage := range map[string]func(d *disktest.Disk, file string){
		"flipped": func(d *disktest.Disk, file string) { d.FlipBit(file, 100) },
		"cut":     func(d *disktest.Disk, file string) { d.Put(file, d.Bytes(file)[:20]) },
		"missing": func(d *disktest.Disk, file string) { d.FS().Remove(file) },
	} {
		t.Run(name, func(t *testing.T) {
			withTrio(t, func(t *testing.T, c *trio) {
				c.fill(20)
				// Each node loses another kind of file, and the log needs the index.
				c.leader().do(func(done func(Result)) { c.nodes[0].stream().DeleteMsg(3, false, done) })
				for kind, n := range c.nodes {
					c.crash(n)
					damage(n.disk, fileID{1, uint8(kind)}.name(sharedGroup))
				}
				for _, n := range c.nodes {
					c.start(n)
				}
				c.verify(19)
				for _, n := range c.nodes {
					equal(t, n.Stats().Healed > 0, true) // A check of the old copy may end after the new one has arrived.
				}
			})
		})
	}
}

func TestDivergedReplicaRepairsItself(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		victim := c.nodes[2].ID()
		c.mu.Lock()
		c.alter = func(to NodeID, m group.Message) {
			for _, e := range m.GetEntries() {
				if to == victim {
					e.Data = bytes.Replace(e.Data, []byte("0000002"), []byte("garbage"), 1)
				}
			}
		}
		c.mu.Unlock()
		c.fill(20)
		c.verify(20)
		equal(t, c.nodes[2].Stats().Mismatches, 2)
		equal(t, c.nodes[0].Stats().Healed+c.nodes[1].Stats().Healed, 0)
	})
}

func TestReplicaThatLostEntriesStops(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		pass(0)
		n := c.nodes[2]
		backup := n.clone().disk
		c.fill(3)
		c.crash(n)
		n.disk = backup
		c.start(n)
		pass(time.Second)
		equal(t, n.shared().Status().Failed != nil, true)
		equal(t, n.stream(), nil)
		check(t, n.Err())

		old := n.shared().Status().Member
		check(t, n.DropReplica(sharedGroup))
		c.crash(n)
		c.start(n)
		_, err := n.AddReplica(ReplicaOptions{Group: sharedGroup, Member: old})
		equal(t, err != nil, true)
		c.replace(old, n)
		c.verify(3)
	})
}

func (c *trio) replace(old MemberID, n *rig) {
	c.t.Helper()
	id, leader := n.ID()|4, c.leader().shared()
	check(c.t, leader.AddLearner(c.soon(), id))
	equal(c.t, leader.Promote(c.soon(), id), context.DeadlineExceeded)
	_, err := n.AddReplica(ReplicaOptions{Group: sharedGroup, Member: id})
	check(c.t, err)
	check(c.t, leader.Promote(c.soon(), id))
	check(c.t, leader.Remove(c.soon(), old))
}

func TestDamagedJournalReturnsAsStranger(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.fill(40)
		n := c.nodes[2]
		old := n.shared().Status().Member
		c.crash(n)
		n.disk.FlipBit(journalName, 77)
		equal(t, errors.Is(n.open(), ErrJournal), true)
		check(t, SetAside(n.disk.FS()))
		c.start(n)
		equal(t, n.ID() != NodeOf(old), true)
		c.replace(old, n)
		c.crash(c.nodes[0])
		c.fill(1)
		c.start(c.nodes[0])
		c.verify(41)
	})
}

func TestQuietGroupDoesNotHoldTheJournal(t *testing.T) {
	withTrio(t, func(t *testing.T, c *trio) {
		c.fill(2)
		n := c.nodes[2]
		c.connect(n, false)
		n.fill(n.create(api.StreamConfig{Name: "L"}), 300)
		if used := n.journal.Stats().Used; used > 2*n.options.maxHeld() {
			t.Errorf("the journal holds %d bytes", used)
		}
		c.crash(n)
		c.start(n)
		n.verify("L", 300)
		c.verify(2)
	})
}

func FuzzRoster(f *testing.F) {
	f.Add([]byte(`{"Cluster":"c","Replicas":{"2":{"Group":2,"Member":65537,"Storage":"file"}},"Dropped":{"3":1},"LastSlot":2}`))
	f.Add([]byte(`{"Replicas":null}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := parseRoster([]journal.Record{{Kind: rosterVersion, Data: data}}); err == nil {
			for slot, o := range r.Replicas {
				equal(t, slot > FileGroup && o.Group > FileGroup && o.Storage <= api.StorageMemory, true)
			}
		}
	})
}

func FuzzAnswer(f *testing.F) {
	r := newRig(f, 1, Options{Network: port{trio: new(trio)}})
	_, err := r.AddReplica(ReplicaOptions{Group: sharedGroup, Member: r.ID() | 1})
	check(f, err)
	file := listing{ID: fileID{1, indexFile}}
	w, err := files.Create(r.disk.FS(), file.ID.name(sharedGroup))
	check(f, err)
	file.Hash, err = w.Commit()
	check(f, err)
	for op := range uint8(3) {
		request, _ := binary.Append(nil, binary.LittleEndian, peerRequest{op, sharedGroup, file, 1})
		f.Add(request)
	}
	f.Fuzz(func(t *testing.T, request []byte) { r.Answer(request) })
}

package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
	"shoal/streams/files"
)

func wantReplicated(t *testing.T, c *clustertest.Cluster, name string, replicas int, messages ...string) {
	t.Helper()
	c.Settle()
	eventually(t, c, time.Second, replicas, func() int { return len(c.Holders(name)) })
	c.WantMessages(name, messages...)
}

func TestGoneNodeIsReplacedAndMayReturn(t *testing.T) {
	for _, isCut := range []bool{false, true} {
		scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
			c.Options.Engine.Tick = 150 * time.Millisecond
			c.Grow(6)
			fill(c, "S", 3)
			wantReplicated(t, c, "S", 3, "one")
			gone := c.LeaderOf("S")
			witness := except(c.Nodes(), gone)[0].Cluster()
			if isCut {
				c.Isolate(gone)
			} else {
				gone.PowerCut()
			}
			time.Sleep(replaceAfter - time.Second)
			wantLogged(t, c, 0, "replaces")
			wantLogged(t, c, 1, gone.Name+" is offline")
			c.MustPublish("S", "two")
			eventually(t, c, replaceAfter, 5, func() int { return len(witness.Report().Nodes) })
			if voters := witness.Report().Groups[0].Replicas; voters != 5 {
				t.Errorf("the catalog has %d voters", voters)
			}
			if c.Network.HealAll(); !isCut {
				gone.Start()
			}
			wantReplicated(t, c, "S", 3, "one", "two")
			eventually(t, c, time.Second, 0, stored(gone))
		})
	}
}

func TestNothingIsRemovedWithoutSpare(t *testing.T) {
	scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		fill(c, "S", 3)
		c.Nodes()[0].Kill()
		fill(c, "DEGRADED", 3)
		wantLogged(t, c, 1, "G3-R3F: no node can replace n1")
		for _, g := range c.Any().Report().Groups {
			if peers := g.Cluster.Replicas; len(peers) != 2 || !peers[0].Offline || peers[0].Current || g.Settled {
				t.Errorf("group %+v", g.Cluster)
			}
		}
		c.Grow(1)
		wantReplicated(t, c, "S", 3, "one")
		wantReplicated(t, c, "DEGRADED", 3, "one")
	})
}

// TestHealthPacesLostDisks destroys the next disk as soon as the last node calls itself healthy.
func TestHealthPacesLostDisks(t *testing.T) {
	scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		c.Network.SetLatency(time.Millisecond)
		fill(c, "S", 3)
		fill(c, "T", 3)
		for _, n := range c.Nodes() {
			n.LoseDisk()
			n.Seeded = true
			n.Start()
			c.Await(replaceAfter/2, n.Cluster().Health)
		}
		wantReplicated(t, c, "S", 3, "one")
		wantReplicated(t, c, "T", 3, "one")
	})
}

func TestDamagedJournalNeedsWorkingCluster(t *testing.T) {
	scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		fill(c, "S", 3)
		nodes := c.Nodes()
		for _, n := range nodes {
			n.Stop()
		}
		nodes[0].Disk.Put("journal", []byte("damage"))
		for _, n := range nodes {
			if strings.Contains(c.Log(), "aside") {
				t.Fatal("the journal was moved aside without a majority")
			}
			n.Start()
			time.Sleep(5 * time.Second)
		}
		wantLogged(t, c, 1, "Moved the damaged journal aside")
		wantReplicated(t, c, "S", 3, "one")
	})
}

// TestFailedReplicaGetsNewSerial puts back an old copy of a store, which lacks entries that it has confirmed.
func TestFailedReplicaGetsNewSerial(t *testing.T) {
	scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		fill(c, "S", 3)
		wantCode(t, c.Any().StepDownCatalog(c.Context(), c.LeaderOf("S").Name), 0)
		wantReplicated(t, c, "S", 3, "one")
		n, backup := except(c.Nodes(), c.LeaderOf("S"))[0], c.Add().Disk
		old := n.Stream("S").Replica().Status().Member
		n.Stop()
		names, err := files.List(n.Disk.FS(), "")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			backup.Put(name, n.Disk.Bytes(name))
		}
		n.Start()
		c.Settle()
		c.MustPublish("S", "two")
		_, refusal := n.Cluster().Update(c.Context(), account, clustertest.Config(api.StreamConfig{Name: "S", Replicas: 3, MaxMsgs: 9}))
		wantCode(t, refusal, 0)
		time.Sleep(time.Second)
		n.Stop()
		n.Disk = backup
		n.Start()
		wantLogged(t, c, 2, "Deleted a replica on this node")
		if wantReplicated(t, c, "S", 3, "one", "two"); n.Stream("S").Replica().Status().Member <= old {
			t.Error("the serial is the old one")
		}
	})
}

func TestLostStreamsStayOfflineUntilDeleted(t *testing.T) {
	for _, replicas := range []int{1, 2} {
		scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
			fill(c, "S", replicas)
			n := c.LeaderOf("S")
			old := n.Disk
			n.LoseDisk()
			n.Start()
			wantLogged(t, c, 1, ", or delete")
			want := []api.Code{1: api.CodeStreamOffline, 2: api.CodeUnavailable}[replicas]
			wantCode(t, tryCreate(c, n, api.StreamConfig{Name: "S", Replicas: replicas}), want)
			if n.Cluster().IsOffline(account, "S") != (replicas == 1) || stored(n)() != 0 {
				t.Fatal("the stream is not offline")
			}
			wantCode(t, n.Cluster().Delete(c.Context(), account, "S"), 0)
			c.Create(api.StreamConfig{Name: "S", Replicas: replicas})
			c.MustPublish("S", "new")

			found := c.Add()
			found.Disk = old
			found.Start()
			c.Settle()
			eventually(t, c, 5*time.Second, 0, stored(found))
			c.WantMessages("S", "new")
		})
	}
}

func TestRemovedNodesShrinkTheCatalog(t *testing.T) {
	scenario(t, 4, func(t *testing.T, c *clustertest.Cluster) {
		fill(c, "S", 2)
		fill(c, "LOCAL", 1)
		wantCode(t, c.Any().RemoveNode(c.Context(), "nobody"), api.CodeServerNotMember)
		for left := 3; left >= 2; left-- {
			n := c.LeaderOf("S")
			wantCode(t, c.Any().StepDownCatalog(c.Context(), n.Name), 0)
			wantCode(t, c.Any().RemoveNode(c.Context(), n.Name), 0)
			eventually(t, c, 2*time.Second, 0, stored(n))
			c.Settle()
			n.Stop()
			eventually(t, c, 2*time.Second, left, func() int { return len(c.Any().Report().Nodes) })
		}
		wantReplicated(t, c, "S", 2, "one")
		wantReplicated(t, c, "LOCAL", 1, "one")
	})
}

func TestBalancing(t *testing.T) {
	scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
		c.Options.Engine.Tick = time.Second // minutes pass
		c.Grow(3)
		spread := func() string {
			var leads, stores []int
			for _, n := range c.Any().Report().Nodes {
				leads, stores = append(leads, n.Leads), append(stores, n.Stores)
			}
			return fmt.Sprintf("leads at most %d, stores at least %d", slices.Max(leads), slices.Min(stores))
		}
		names := []string{"A", "B", "C"}
		for _, name := range names {
			fill(c, name, 3)
		}
		eventually(t, c, 0, "leads at most 1, stores at least 3", spread)

		n := c.Nodes()[2]
		if err := n.Cluster().Drain(c.Context()); err != nil {
			t.Fatal(err)
		}
		n.Stop()
		n.Start()
		c.Add().Start()
		time.Sleep(29 * time.Second)
		eventually(t, c, 0, "leads at most 2, stores at least 0", spread)
		eventually(t, c, time.Minute, "leads at most 1, stores at least 2", spread)
		for _, name := range names {
			wantReplicated(t, c, name, 3, "one")
			wantCode(t, c.Any().Delete(c.Context(), account, name), 0)
		}
		eventually(t, c, 3*time.Minute, 3, func() int { return len(n.Cluster().Engine().Replicas()) })
		fill(c, "A", 3)
	})
}

package cluster_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
)

func TestNodesBecomeOneCluster(t *testing.T) {
	for name, test := range map[string]struct {
		seeded []bool // in the order of the starts
		gap    time.Duration
	}{
		"seed first":               {[]bool{false, true, true}, time.Second},
		"seed last":                {[]bool{true, true, false}, time.Second},
		"at once":                  {[]bool{false, true, true, true, true, true, true}, 0},
		"static routes":            {[]bool{true, true, true}, 0},
		"static routes, staggered": {[]bool{true, true, true, true}, 200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
				c.Network.SetLatency(time.Millisecond)
				for _, seeded := range test.seeded {
					time.Sleep(test.gap)
					n := c.Add()
					n.Seeded = seeded
					n.Start()
				}
				start := time.Now()
				fill(c, "S", 3)
				if voters := c.Any().Report().Groups[0].Replicas; voters < 3 {
					t.Errorf("the catalog has %d voters", voters)
				}
				c.Await(1500*time.Millisecond-time.Since(start), c.CheckSettled)
				eventually(t, c, time.Second, min(len(test.seeded), 5), func() int { return c.Any().Report().Groups[0].Replicas })
			})
		})
	}
}

func TestLoneNode(t *testing.T) {
	scenario(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		seed, joiner := c.Nodes()[0], c.Add()
		fill(c, "S", 1)
		wantCode(t, tryCreate(c, seed, api.StreamConfig{Name: "T", Replicas: 3}), api.CodeNoPeers)
		seed.PowerCut()
		joiner.Start()
		wantCode(t, tryCreate(c, joiner, api.StreamConfig{Name: "T"}), api.CodeUnavailable)
		wantLogged(t, c, 1, "reached none of its seeds")
		seed.Start()
		c.Settle()
		c.WantMessages("S", "one")
	})
}

func TestFoundingSurvivesCrashes(t *testing.T) {
	for changes := range 24 {
		scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
			n := c.Add()
			n.Disk.FailAfter(changes)
			n.Start()
			time.Sleep(100 * time.Millisecond)
			n.PowerCut()
			n.Start()
			fill(c, "S", 1)
		})
	}
}

// islands starts clusters that do not see each other, and returns the first node of each.
func islands(c *clustertest.Cluster, sizes ...int) (seeds []*clustertest.Node) {
	for island, size := range sizes {
		for i := range size {
			n := c.Add()
			if n.Island, n.Seeded = island, i > 0; i == 0 {
				seeds = append(seeds, n)
			}
			n.Start()
		}
		time.Sleep(time.Second)
	}
	return seeds
}

func connect(c *clustertest.Cluster) {
	for _, n := range c.Nodes() {
		n.Island = 0
	}
	c.Route()
}

func TestUnusedClustersGiveWay(t *testing.T) {
	for _, isUsed := range []bool{false, true} {
		scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
			seeds := islands(c, 1, 3, 2)
			winner, late := seeds[0], c.Nodes()[3]
			if isUsed {
				winner = seeds[2]
				wantCode(t, tryCreate(c, winner, api.StreamConfig{Name: "S", Replicas: 2}), 0)
			}
			id := winner.Cluster().Report().ID
			late.Stop()
			connect(c)
			c.Await(2*time.Second, c.CheckSettled)
			for _, n := range c.Running() { // only the catalog can tell the late node now
				n.Kill()
				n.Start()
			}
			late.Start()
			c.Settle()
			if got := late.Cluster().Report().ID; got != id {
				t.Errorf("the cluster is %s, want %s", got, id)
			}
		})
	}
}

func TestUsedClustersStayApart(t *testing.T) {
	scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
		seeds := islands(c, 1, 1)
		for _, n := range seeds {
			wantCode(t, tryCreate(c, n, api.StreamConfig{Name: n.Name}), 0)
		}
		connect(c)
		wantLogged(t, c, 2, "different clusters; separate them")
		for _, n := range seeds {
			c.MustPublish(n.Name, "one")
			if r := n.Cluster().Report(); len(r.Nodes) != 1 || r.Streams != 1 || n.Cluster().Health() != nil {
				t.Errorf("%s reports %+v", n.Name, r)
			}
		}
	})
}

func TestSeedWithLostDiskRejoins(t *testing.T) {
	for _, createsStream := range []bool{false, true} {
		scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
			fill(c, "S", 3)
			seed := c.Nodes()[0]
			seed.LoseDisk()
			seed.Island = 1
			seed.Start()
			if c.Await(time.Second, seed.Cluster().Health); createsStream {
				fill(c, "EARLY", 1)
			}
			connect(c)
			c.Await(replaceAfter/2, c.CheckSettled)
			if c.WantMessages("S", "one"); len(c.Holders("S")) != 3 {
				t.Error("the seed has no replica")
			}
			if createsStream {
				c.WantMessages("EARLY", "one")
			}
		})
	}
}

func TestLocalStreamsAreAdopted(t *testing.T) {
	scenario(t, 1, func(t *testing.T, c *clustertest.Cluster) {
		c.Create(api.StreamConfig{Name: "NAME", Subjects: []string{"SUBJECT"}})
		n := c.Add()
		e, err := streams.Open(streams.Options{FS: n.Disk.FS()})
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"FREE", "NAME", "SUBJECT"} {
			e.Copy(streams.Wait(func(done func(streams.Result)) {
				e.CreateStream(account, clustertest.Config(api.StreamConfig{Name: name}), time.Unix(1, 0), done)
			}).Stream, []streams.Pub{{Subject: []byte(name), Payload: []byte("old")}})
		}
		e.Close()
		n.Start()
		c.WantMessages("FREE", "old")
		wantLogged(t, c, 2, "kept but not served")
		if got := fmt.Sprint(n.Stream("NAME"), n.Stream("SUBJECT"), stored(n)()); got != "<nil> <nil> 3" {
			t.Fatalf("the node serves and stores %s", got)
		}
		wantCode(t, c.Any().Delete(c.Context(), account, "NAME"), 0)
		n.Stop()
		n.Start()
		c.WantMessages("NAME", "old")
		c.WantMessages("SUBJECT", "old")
	})
}

func TestWipedMajorityDoesNotDenyStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, 3)
		c.Create(api.StreamConfig{Name: "S", Replicas: 3})
		nodes := c.Nodes()
		c.WantMessages("S")
		nodes[0].LoseDisk()
		nodes[1].LoseDisk()
		nodes[2].Stop()
		nodes[0].Start()
		nodes[1].Start()
		c.Settle()
		nodes[2].Start()
		c.Await(time.Minute, func() error {
			if _, err := c.Any().AwaitLeader(c.Context(), clustertest.Account, "S"); err == nil || err.Code != api.CodeUnavailable {
				return fmt.Errorf("got %v, want 10008", err)
			}
			return nil
		})
	})
}

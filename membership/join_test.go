package membership

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestSeedThatHasLeft checks that nodes log no join warning for a seed that they saw leave or fail.
func TestSeedThatHasLeft(t *testing.T) {
	t.Parallel()
	for _, leaves := range []bool{true, false} {
		nw := newNetwork()
		seed := startNode(t, nw, "seed", nil)
		nodes := []*testNode{startNode(t, nw, "a", []string{seed.addr}), startNode(t, nw, "b", []string{seed.addr})}
		waitConverged(t, append(nodes, seed))
		before := []int{len(nodes[0].log.String()), len(nodes[1].log.String())}
		if leaves {
			if err := seed.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		seed.kill()
		for i, n := range nodes {
			eventually(t, "the node retries the seed", func() string {
				if n.Health().LastJoinError == "" {
					return "there was no attempt"
				}
				return ""
			})
			if log := n.log.String()[before[i]:]; strings.Contains(log, "Cannot join") {
				t.Errorf("the seed leaves: %v, and the log has\n%s", leaves, log)
			}
		}
	}
}

func TestJoin(t *testing.T) {
	for _, n := range []int{3, 10} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			// On a busy machine, ten nodes in one process miss the probe timeout of the local profile.
			nodes := startCluster(t, newNetwork(), n, func(o *Options) { o.Profile = LAN })
			waitConverged(t, nodes)
			m, _ := nodes[0].Member(nodes[1].o.ID)
			if m.Name != "n1" || m.Cluster != "test" || !m.ClusterConfigured || m.State != Joining || m.Self || m.Version != "1.0" ||
				m.Gossip != nodes[1].addr || m.Route != nodes[1].addr || m.Client != "127.0.0.1:4222" || m.Monitor != "127.0.0.1:8222" ||
				time.Since(m.Boot) > time.Minute || time.Since(m.Since) > time.Minute {
				t.Errorf("%+v", m)
			}
			if me, _ := nodes[0].Member(nodes[0].o.ID); !me.Self || me.Name != "n0" {
				t.Errorf("%+v", me)
			}
			h := nodes[0].Health()
			if h.Alive != n || !h.Joined || h.Undecoded != 0 || h.Refused != 0 || h.Stuck || h.Repairs != 0 {
				t.Errorf("%+v", h)
			}
		})
	}
}

// TestOwnAddressAsSeed checks that a node does not wait when its only seed is its own address, even if
// another node has joined it meanwhile. The first pod of a StatefulSet is in this position.
func TestOwnAddressAsSeed(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	a := prepare(t, nw, "127.0.0.1:0")
	a.start("a", []string{a.addr})
	b := startNode(t, nw, "b", []string{a.addr})
	for _, n := range []*testNode{a, b} {
		eventually(t, "contacted", func() string {
			if !n.Contacted() {
				return n.o.Name + " still waits for its seeds"
			}
			return ""
		})
	}
}

func TestPartitionHeals(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	nodes := startCluster(t, nw, 6)
	waitConverged(t, nodes)
	a, b := nodes[:3], nodes[3:]
	nw.partition(1, b...)
	eventually(t, "two partitions", func() string { return sees(a, a) + sees(b, b) })
	for _, m := range b {
		waitLiveness(t, a, m, Failed)
	}
	// serf would eventually forget the failed members. After that, only seeds can heal the partition.
	for _, n := range a {
		for _, m := range b {
			if err := n.Forget(context.Background(), m.o.ID); err != nil && err != errNotAMember {
				t.Error(err)
			}
		}
	}
	nw.partition(0, b...)
	began := time.Now()
	waitConverged(t, nodes)
	t.Logf("healed in %v", time.Since(began).Round(time.Millisecond))
}

func TestFullRestartFromPeersFiles(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	nodes := startCluster(t, nw, 4, func(o *Options) { o.StateDir = t.TempDir() })
	waitConverged(t, nodes)
	for _, n := range nodes {
		n.kill() // Close writes the peers file
	}
	if err := os.WriteFile(nodes[3].o.StateDir+"/"+peersName, []byte("garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	var again []*testNode
	for _, n := range nodes {
		again = append(again, prepare(t, nw, n.addr))
	}
	began := time.Now()
	var wg sync.WaitGroup
	for i, n := range again {
		wg.Go(func() {
			_ = n.tryStart(fmt.Sprint("n", i), nil, func(o *Options) { o.StateDir = nodes[i].o.StateDir })
		})
	}
	wg.Wait()
	waitConverged(t, again)
	t.Logf("together %v after the start of the first", time.Since(began).Round(time.Millisecond))
	again[3].waitLog("list of peers", "WARN")
}

func TestRuntimeJoin(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	a, b, c := startNode(t, nw, "a", nil), startNode(t, nw, "b", nil), startNode(t, nw, "c", nil)
	if err := a.Join(context.Background(), []string{"nats://" + b.addr}); err != nil {
		t.Error(err)
	}
	waitConverged(t, []*testNode{a, b})
	a.Hint(c.addr)
	a.Hint("nonsense")
	waitConverged(t, []*testNode{a, b, c})
	if err := a.Join(context.Background(), []string{a.addr}); err == nil {
		t.Error("joined itself")
	}
	if err := a.Join(context.Background(), []string{"http://x"}); err == nil {
		t.Error("joined a web site")
	}
}

// TestHintIsDroppedAfterLeave checks that a hint is dropped when the member at its address leaves, as each
// server does in an upgrade.
func TestHintIsDroppedAfterLeave(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	a, b := startNode(t, nw, "a", nil), startNode(t, nw, "b", nil)
	a.Hint(b.addr)
	waitConverged(t, []*testNode{a, b})
	if err := b.Leave(context.Background()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "b has left", func() string {
		if m, _ := a.Member(b.o.ID); m.Liveness != Left {
			return fmt.Sprintf("it is %v", m.Liveness)
		}
		return ""
	})
	b.kill()
	a.joiner.wakeUp()
	eventually(t, "the hint for b is dropped", func() string {
		if list, _ := a.joiner.seeds.addresses(context.Background(), time.Now()); len(list) > 0 {
			return fmt.Sprint("remaining seeds: ", list)
		}
		return ""
	})
	if h := a.Health(); h.LastJoinError != "" {
		t.Error(h.LastJoinError)
	}
}

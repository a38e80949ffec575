package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/streams/cluster/clustertest"
)

func TestRequestsWorkOnEachNodeWithoutTimers(t *testing.T) {
	scenario(t, 4, func(t *testing.T, c *clustertest.Cluster) {
		start := time.Now()
		for i, n := range c.Nodes() {
			node, config := n.Cluster(), api.StreamConfig{Name: "S", Replicas: i + 1, Storage: api.Storage(i % 2)}
			for _, want := range []bool{true, false} {
				if _, isNew, err := node.Create(c.Context(), account, clustertest.Config(config), time.Time{}); err != nil || isNew != want {
					t.Fatalf("Create = %v, %v, want %v", isNew, err, want)
				}
			}
			if r := c.Publish("S", "one"); r.Err != nil || r.Seq != 1 || r.Duplicate {
				t.Fatalf("Publish = %+v", r)
			}
			config.MaxMsgs = 7
			wantCode(t, tryCreate(c, n, config), api.CodeStreamNameInUse)
			_, err := node.Update(c.Context(), account, clustertest.Config(config))
			wantCode(t, err, 0)
			leader := c.LeaderOf("S")
			if info := node.Info(account, "S"); leader.Stream("S").Config().MaxMsgs != 7 || info.Leader != leader.Name || len(info.Replicas) != i {
				t.Fatalf("after the update: %+v, %+v", leader.Stream("S").Config(), info)
			}
			wantCode(t, node.CancelMove(c.Context(), account, "S"), api.CodeNoMove)
			wantCode(t, node.Delete(c.Context(), account, "S"), 0)
			wantCode(t, node.Delete(c.Context(), account, "S"), api.CodeStreamNotFound)
			if stored(leader)() != 0 {
				t.Fatal("the leader still has the stream")
			}
		}
		if took := time.Since(start); took > 40*time.Millisecond {
			t.Errorf("waited %v for timers", took)
		}
	})
}

func TestOneOfConcurrentCreatesWins(t *testing.T) {
	scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
		var all sync.WaitGroup
		var created atomic.Int32
		for i := range 30 {
			all.Go(func() {
				if tryCreate(c, c.Nodes()[i%3], api.StreamConfig{Name: fmt.Sprint(i), Subjects: []string{fmt.Sprint(i / 3)}, Replicas: 3}) == nil {
					created.Add(1)
				}
			})
		}
		wantCode(t, c.Any().StepDownCatalog(c.Context(), ""), 0)
		all.Wait()
		if err := c.Any().Sync(c.Context()); err != nil || created.Load() != 10 || len(c.Any().List(account)) != 10 {
			t.Errorf("created %d and listed %d streams (%v), want 10", created.Load(), len(c.Any().List(account)), err)
		}
	})
}

func TestPowerCutDuringCreate(t *testing.T) {
	for delay := range 6 {
		scenario(t, 3, func(t *testing.T, c *clustertest.Cluster) {
			c.Network.SetLatency(time.Millisecond)
			result, entry, ctx := make(chan *api.Error, 1), c.Any(), c.Context()
			go func() {
				_, _, err := entry.Create(ctx, account, clustertest.Config(api.StreamConfig{Name: "S", Replicas: 3}), time.Time{})
				result <- err
			}()
			time.Sleep(time.Duration(4*delay) * time.Millisecond)
			for _, step := range []func(*clustertest.Node){(*clustertest.Node).PowerCut, (*clustertest.Node).Start} {
				for _, n := range c.Nodes() {
					step(n)
				}
			}
			if _, err := c.Any().AwaitLeader(c.Context(), account, "S"); <-result != nil && err != nil {
				wantCode(t, err, api.CodeStreamNotFound)
				c.Create(api.StreamConfig{Name: "S", Replicas: 3})
			}
			c.MustPublish("S", "one")
		})
	}
}

func TestPublishingNeedsNoCatalog(t *testing.T) {
	scenario(t, 5, func(t *testing.T, c *clustertest.Cluster) {
		fill(c, "S", 3)
		wantReplicated(t, c, "S", 3, "one")
		followers := except(c.Holders("S"), c.LeaderOf("S"))
		for _, n := range except(c.Nodes(), followers...) {
			n.Kill()
		}
		c.MustPublish("S", "two")
		wantCode(t, tryCreate(c, followers[0], api.StreamConfig{Name: "T"}), api.CodeUnavailable)
		if c.Any().Health() == nil || c.Any().Leader(account, "S") != c.LeaderOf("S").Cluster().ID() {
			t.Errorf("health %v, info %+v", c.Any().Health(), c.Any().Info(account, "S"))
		}
	})
}

func TestOnChangeFollowsTheHandle(t *testing.T) {
	scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
		var mu sync.Mutex
		seen := map[*clustertest.Node]*streams.Stream{}
		for range 3 {
			n := c.Add()
			n.Options.OnChange = func(_, name string) {
				mu.Lock()
				defer mu.Unlock()
				seen[n] = n.Stream(name)
			}
			n.Start()
		}
		for _, step := range []func(){
			func() { fill(c, "S", 3) },
			func() { wantCode(t, c.Any().StepDown(c.Context(), account, "S", ""), 0) },
			func() { n := c.LeaderOf("S"); n.Kill(); n.Start() },
			func() { wantCode(t, c.Any().Delete(c.Context(), account, "S"), 0) },
		} {
			step()
			c.Settle()
			for _, n := range c.Nodes() {
				eventually(t, c, time.Millisecond, true, func() bool {
					mu.Lock()
					defer mu.Unlock()
					return seen[n] == n.Stream("S")
				})
			}
		}
	})
}

func TestDrainAndStepDown(t *testing.T) {
	scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
		var quiesced, resumed atomic.Int32
		c.Options.Quiesce = func(context.Context, []*streams.Stream, cluster.Successor) func() {
			quiesced.Add(1)
			return func() { resumed.Add(1) }
		}
		c.Grow(4)
		fill(c, "S", 3)
		wantReplicated(t, c, "S", 3, "one")
		old, outsider := c.LeaderOf("S"), except(c.Nodes(), c.Holders("S")...)[0].Cluster()
		wantCode(t, outsider.StepDownCatalog(c.Context(), old.Name), 0)
		start := time.Now()
		if err := old.Cluster().Drain(c.Context()); err != nil || time.Since(start) > 100*time.Millisecond {
			t.Fatalf("Drain = %v after %v", err, time.Since(start))
		}
		if c.LeaderOf("S") == old || old.Cluster().CatalogLeader() == old.Cluster().ID() || quiesced.Load() != 1 || resumed.Load() != 1 {
			t.Fatalf("the node still leads, or quiesced %d and resumed %d times", quiesced.Load(), resumed.Load())
		}
		eventually(t, c, time.Millisecond, c.LeaderOf("S").Cluster().ID(), func() uint64 { return outsider.Leader(account, "S") })
		wantCode(t, outsider.StepDown(c.Context(), account, "S", old.Name), api.CodeNoPeers)
		wantCode(t, outsider.StepDown(c.Context(), account, "S", "nobody"), api.CodeNoPeers)
		old.Cluster().Undrain()
		time.Sleep(time.Millisecond)
		if wantCode(t, outsider.StepDown(c.Context(), account, "S", old.Name), 0); c.LeaderOf("S") != old {
			t.Error("the preferred node does not lead")
		}

		start = time.Now()
		for _, n := range c.Nodes() {
			if err := n.Cluster().Drain(c.Context()); err != nil || time.Since(start) > time.Second {
				t.Fatalf("Drain = %v after %v", err, time.Since(start))
			}
			n.Stop()
		}
	})
}

func TestByteLimitsHoldAcrossGroups(t *testing.T) {
	limits := api.Unlimited()
	limits.MaxStorage = 30_000
	for _, code := range []api.Code{api.CodeAccountResources, api.CodeInsufficientResources} {
		scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
			c.Options.Engine.Tick = time.Second
			unlimited := c.Options.Settings
			if code == api.CodeAccountResources {
				c.Options.Settings.Accounts = map[string]api.AccountLimits{account: limits}
			} else {
				c.Options.Settings.MaxStorage = 10_000
			}
			c.Grow(3)
			sent := 0
			publish := func(name string) *api.Error { // about 4,000 bytes
				sent++
				defer time.Sleep(time.Second)
				return c.Publish(name, fmt.Sprintf("%02000d", sent)).Err
			}
			for _, name := range []string{"A", "B"} {
				c.Create(api.StreamConfig{Name: name, Replicas: 3})
				wantCode(t, publish(name), 0)
			}
			c.Create(api.StreamConfig{Name: "C", Replicas: 3})
			wantCode(t, publish("C"), code)
			wantCode(t, publish("A"), code)
			if u := c.Any().Usage(c.Context(), account); u.Storage != 6*c.LeaderOf("A").Stream("A").State().Bytes || u.Streams != 3 {
				t.Errorf("usage %+v", u)
			}
			time.Sleep(6 * time.Second) // The replicas save their commit indexes.
			disk := c.Nodes()[0].Disk
			syncs := disk.Syncs()
			if time.Sleep(6 * time.Second); disk.Syncs() != syncs {
				t.Errorf("%d syncs while idle", disk.Syncs()-syncs)
			}
			wantCode(t, c.Any().Delete(c.Context(), account, "B"), 0)
			time.Sleep(time.Second)
			wantCode(t, publish("A"), 0)
			for _, n := range c.Nodes() {
				n.Cluster().Configure(unlimited)
			}
			time.Sleep(time.Second)
			wantCode(t, publish("A"), 0)
		})
	}
}

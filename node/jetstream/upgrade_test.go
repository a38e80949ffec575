package jetstream_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"shoal/node"
	"shoal/node/handover"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/wire/wiretest"
)

// startOnDisk starts servers with real store directories, whose locks order the two nodes of an upgrade.
func startOnDisk(t *testing.T, count int, changes ...func(*node.Options)) (list servers, urls []string) {
	var seed *server
	for i := range count {
		seed = startServer(t, func(o *node.Options) {
			if count > 1 {
				inCluster(fmt.Sprint("n", i), seed)(o)
			}
			o.JetStream.FS, o.JetStream.StoreDir = nil, t.TempDir()
			for _, change := range changes {
				change(o)
			}
		})
		list, urls = append(list, seed), append(urls, seed.ClientURL())
	}
	for _, s := range list {
		wiretest.Eventually(t, "the cluster is complete", func() bool {
			c := s.JetStream().Cluster()
			return count == 1 || c.Health() == nil && len(c.Online()) == count && len(c.Report().Nodes) == count
		})
	}
	return list, urls
}

// failUpgrade suspends the streams and lets them go on.
func (s *server) failUpgrade() {
	s.t.Helper()
	u, _, err := s.suspend()
	check(s.t, err)
	u.Held()
	u.End(errors.New("the new process has ended"))
}

// upgrade replaces the node. It tries again if a busy machine misses a deadline.
func (s *server) upgrade() {
	s.t.Helper()
	wiretest.Eventually(s.t, "the upgrade is in time", func() bool {
		old, o := s.Node, s.options
		o.Predecessor = new(old.Identity())
		next, err := node.New(o)
		check(s.t, err)
		a, b, err := handover.Pair()
		check(s.t, err)
		var taking sync.WaitGroup
		taking.Go(func() {
			defer b.Close()
			next.TakeOver(context.Background(), handover.NewConn(b)) // HandOver gets its error
		})
		_, err = old.HandOver(context.Background(), handover.NewConn(a), node.HandOverOptions{RelayTime: time.Hour})
		a.Close()
		if taking.Wait(); errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		check(s.t, err)
		s.Node = next
		s.t.Cleanup(func() { old.Shutdown(context.Background()) })
		return true
	})
}

func TestRelayKeepsNoStreams(t *testing.T) {
	s := startServer(t, inCluster("a", nil), func(o *node.Options) { o.JetStream.FS, o.JetStream.StoreDir = nil, t.TempDir() })
	relayed, err := nats.Connect("", nats.InProcessServer(s.Node), nats.NoReconnect(), nats.Timeout(wiretest.Timeout))
	check(t, err)
	defer relayed.Close()
	r := beginWork(s, "memory")
	_, err = relayed.Request("$JS.API.INFO", nil, wiretest.Timeout)
	check(t, err)
	engine := weak.Make(s.JetStream().Cluster().Engine())
	s.upgrade()
	endWork(r)
	wantWork(t, r.next)
	wiretest.Eventually(t, "the old engine is freed", func() bool {
		runtime.GC()
		return engine.Value() == nil
	})
	check(t, relayed.Flush())
}

func TestStepDownGivesPublishersNoError(t *testing.T) {
	list, urls := startOnDisk(t, 3)
	l := newLoad(t, time.Millisecond, urls...)
	l.addPublishers(js.StreamConfig{Name: "S", Replicas: 3})
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
	defer cancel()
	for range 6 {
		if err := list[0].JetStream().Cluster().StepDown(ctx, node.GlobalAccount, "S", ""); err != nil {
			t.Fatal(err)
		}
		l.await()
	}
}

func TestStepDownKeepsImportedMessages(t *testing.T) {
	list, _ := startOnDisk(t, 2, func(o *node.Options) {
		o.Accounts = []pubsub.AccountOptions{
			{Name: "A", Imports: []pubsub.Import{{Account: "B", Subject: "x", To: "S.x"}}},
			{Name: "B", Exports: []pubsub.Export{{Subject: "x"}}},
		}
		o.JetStream.Accounts = map[string]api.AccountLimits{"A": api.Unlimited()}
	})
	admin, publisher, l := list[0].join("A"), list[1].join("B"), newLoad(t, 200*time.Microsecond)
	admin.create("S", `,"num_replicas":2`)
	list[1].Mesh().RoundTrip(t.Context(), "", "")
	sent := l.repeat("publish", func(context.Context, int) error { return publisher.Publish("x", nil) })
	for range 4 {
		admin.call("STREAM.LEADER.STEPDOWN.S", "", `"success":true`)
		l.await()
	}
	l.stop()
	check(t, publisher.Flush())
	admin.await("STREAM.INFO.S", fmt.Sprintf(`"messages":%d,`, sent.rounds.Load()))
	admin.call("STREAM.INFO.S", "", `"num_subjects":1,`)
}

func TestFailedStepDownRefusesHeldPublishes(t *testing.T) {
	t.Parallel()
	list := startCluster(t)
	c := list[3].join("A")
	c.create("S", `,"num_replicas":3`)
	leader, others := list.leaderOf(c, "S")
	handle := leader.JetStream().Cluster().Stream("A", "S")
	wiretest.Eventually(t, "the replicas have all entries", func() bool {
		return !slices.ContainsFunc(handle.Replica().Status().Members, func(m streams.Member) bool { return !m.Current || m.Lag > 0 })
	})
	defer others[0].disk.Hang()()
	admin := leader.join("A")
	admin.call("STREAM.LEADER.STEPDOWN.S", `{"placement":{"preferred":"`+others[0].Name()+`"}}`)
	wiretest.Eventually(t, "the leader has tried", func() bool { return !handle.IsLeader() || len(admin.inbox) > 0 })
	c.store("S.a", "", 1)
	admin.want("error")
	c.store("S.a", "", 2)
}

func TestUpgradeUnderLoad(t *testing.T) {
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint(count, " servers"), func(t *testing.T) {
			list, urls := startOnDisk(t, count)
			l := newLoad(t, time.Duration(count)*20*time.Millisecond, urls...)
			l.add("file", js.FileStorage, count)
			l.add("memory", js.MemoryStorage, 1)
			list[0].failUpgrade()
			for _, s := range list {
				l.await()
				s.upgrade()
			}
			l.await()
		})
	}
}

package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/cluster"
	"shoal/streams/cluster/clustertest"
)

var moveRounds = flag.Int("moves", 0, "full rounds of TestMoveSurvives; 5 cover all routes, and further ones shift the faults")

// moveTest moves the stream S while a client publishes to it.
type moveTest struct {
	*clustertest.Cluster
	t        *testing.T
	config   api.StreamConfig
	from, to catalog.Home

	// The client owns these fields until stopClient returns.
	acked   []string
	longest time.Duration // of a publish with its repetitions

	stopClient func()
	requests   sync.WaitGroup
}

func moveScenario(t *testing.T, nodes int, config api.StreamConfig, f func(*moveTest)) {
	scenario(t, nodes, func(t *testing.T, c *clustertest.Cluster) {
		config.Name = "S"
		m := &moveTest{Cluster: c, t: t, config: config, from: c.Create(config).Home}
		wantCode(t, streams.Wait(func(done func(streams.Result)) {
			c.LeaderOf("S").Stream("S").PutConsumer("C", new(api.ConsumerConfig), time.Time{}, streams.Position{}, done)
		}).Err, 0)
		c.Network.SetLatency(time.Millisecond)
		ctx, cancel := context.WithCancel(t.Context())
		var client sync.WaitGroup
		client.Go(func() { m.publish(ctx) })
		m.stopClient = func() { cancel(); client.Wait() }
		defer m.requests.Wait()
		defer m.stopClient()
		f(m)
	})
}

// publish slows down over time, which keeps long scenarios cheap.
func (m *moveTest) publish(ctx context.Context) {
	for begin := time.Now(); ctx.Err() == nil; time.Sleep(time.Millisecond + min(time.Since(begin)/16, time.Second/4)) {
		start, payload := time.Now(), fmt.Sprint(len(m.acked))
		for m.Publish("S", payload).Err != nil && time.Since(start) < time.Minute {
			time.Sleep(time.Millisecond + time.Since(start)/16)
		}
		m.acked, m.longest = append(m.acked, payload), max(m.longest, time.Since(start))
	}
}

func (m *moveTest) record() *catalog.Stream { return m.Any().Lookup(account, "S") }

// request starts a move. With the current number of replicas, the stream leaves its leader.
func (m *moveTest) request(replicas int) {
	node, ctx, leader, config := m.Any(), m.Context(), m.LeaderOf("S").Name, m.config
	old := m.record()
	config.Replicas = replicas
	m.requests.Go(func() { // a fault may keep it from returning
		if replicas == old.Config.Replicas {
			node.RemovePeer(ctx, account, "S", leader)
		} else {
			node.Update(ctx, account, clustertest.Config(config))
		}
	})
	m.poll(func() bool { return m.record().Move != old.Move })
	homes := m.record().Homes()
	m.from, m.to = old.Home, homes[len(homes)-1]
}

// poll looks more often than a message crosses the network.
func (m *moveTest) poll(isDone func() bool) {
	m.t.Helper()
	for start := time.Now(); !isDone(); time.Sleep(time.Millisecond / 2) {
		if time.Since(start) > 10*time.Second {
			m.t.Fatalf("the move is stuck: %+v %+v", m.record(), m.transits())
		}
	}
}

func (m *moveTest) eachReplica(visit func(*clustertest.Node, *streams.Replica)) {
	for _, n := range m.Running() {
		if e := n.Cluster().Engine(); e != nil {
			for _, r := range e.Replicas() {
				visit(n, r)
			}
		}
	}
}

func (m *moveTest) transits() (all []streams.Transit) {
	m.eachReplica(func(_ *clustertest.Node, r *streams.Replica) { all = append(all, r.Transits()...) })
	return all
}

func (m *moveTest) leader(home catalog.Home) (leader *clustertest.Node) {
	m.poll(func() bool {
		m.eachReplica(func(n *clustertest.Node, r *streams.Replica) {
			if r.Group() == home.Group && r.IsLeader() && (!home.IsLocal() || home.Node == n.Cluster().ID()) {
				leader = n
			}
		})
		return leader != nil
	})
	return leader
}

var moveSteps = []string{"requested", "copying", "frozen", "arrived", "committed"}

// reach waits until some node has taken the step or a later one.
func (m *moveTest) reach(step string) {
	m.t.Helper()
	m.poll(func() bool {
		reached := 0
		for _, t := range m.transits() {
			reached = max(reached, [...]int{streams.Incoming: 1, streams.Frozen: 2, streams.Arrived: 3}[t.Phase])
		}
		return reached >= slices.Index(moveSteps, step) ||
			slices.ContainsFunc(m.Running(), func(n *clustertest.Node) bool { return n.Cluster().Lookup(account, "S").Home == m.to })
	})
}

// wantOnly waits until the stream has that many replicas, and nothing else is left of it.
func (m *moveTest) wantOnly(replicas int) {
	m.t.Helper()
	m.Await(time.Minute, func() error {
		copies := 0
		m.eachReplica(func(_ *clustertest.Node, r *streams.Replica) { copies += r.Usage(account).Streams })
		for _, n := range m.Running() {
			if s := n.Cluster().Lookup(account, "S"); replicas > 0 && (s == nil || s.Target != nil) {
				return fmt.Errorf("%s has the record %+v; hidden: %+v", n.Name, s, m.transits())
			}
		}
		if hidden := m.transits(); len(hidden) > 0 || copies != replicas || len(m.Holders("S")) != replicas {
			return fmt.Errorf("%d copies, want %d; hidden: %+v", copies, replicas, hidden)
		}
		return nil
	})
}

// wantIntact checks the messages, their IDs and the consumer.
func (m *moveTest) wantIntact(replicas int) {
	m.t.Helper()
	m.wantOnly(replicas)
	m.stopClient()
	m.MustPublish("S", m.acked[0], "last")
	m.WantMessages("S", append(m.acked, "last")...)
	if got := m.LeaderOf("S").Stream("S").Consumers(); len(got) != 1 {
		m.t.Errorf("consumers: %v", got)
	}
}

func (m *moveTest) wantPauseBelow(limit time.Duration) {
	m.t.Helper()
	m.stopClient()
	if m.t.Logf("longest publish: %v", m.longest); m.longest >= limit {
		m.t.Errorf("want less than %v", limit)
	}
}

func (m *moveTest) powerCut(nodes ...*clustertest.Node) {
	for _, n := range nodes {
		n.PowerCut()
	}
	time.Sleep(1500 * time.Millisecond)
	for _, n := range nodes {
		n.Start()
	}
}

func (m *moveTest) isolate(n *clustertest.Node) {
	m.Isolate(n)
	time.Sleep(3 * time.Second)
	m.Network.HealAll()
}

func TestMoveRoutes(t *testing.T) {
	for _, storage := range []api.Storage{api.StorageFile, api.StorageMemory} {
		moveScenario(t, 4, api.StreamConfig{Storage: storage}, func(m *moveTest) {
			for _, replicas := range []int{1, 3, 3, 4, 2, 1, 4, 1} {
				m.request(replicas)
				m.wantOnly(replicas)
			}
			m.wantIntact(1)
			m.wantPauseBelow(200 * time.Millisecond)
		})
	}
}

func TestMoveSurvives(t *testing.T) {
	routes := [][2]int{{1, 3}, {3, 1}, {3, 3}, {1, 1}, {3, 2}}
	catalogHome := catalog.Home{Group: catalog.GroupID}
	faults := []struct {
		name string
		run  func(m *moveTest, to int)
	}{
		{"source crashes", func(m *moveTest, to int) { m.powerCut(m.leader(m.from)); m.wantIntact(to) }},
		{"target crashes", func(m *moveTest, to int) { m.powerCut(m.leader(m.to)); m.wantIntact(to) }},
		{"all crash", func(m *moveTest, to int) { m.powerCut(m.Nodes()...); m.wantIntact(to) }},
		{"source cut off", func(m *moveTest, to int) { m.isolate(m.leader(m.from)); m.wantIntact(to) }},
		{"target cut off", func(m *moveTest, to int) { m.isolate(m.leader(m.to)); m.wantIntact(to) }},
		{"catalog cut off", func(m *moveTest, to int) { m.isolate(m.leader(catalogHome)); m.wantIntact(to) }},
		{"cancel", func(m *moveTest, to int) {
			if err := m.leader(catalogHome).Cluster().CancelMove(m.Context(), account, "S"); err == nil {
				to = m.config.Replicas
			} else {
				wantCode(m.t, err, api.CodeNoMove)
			}
			m.wantIntact(to)
		}},
		{"new target", func(m *moveTest, to int) {
			config := clustertest.Config(api.StreamConfig{Name: "S", Replicas: 4})
			if _, err := m.leader(catalogHome).Cluster().Update(m.Context(), account, config); err == nil {
				to = 4
			} else {
				wantCode(m.t, err, api.CodeMoveInProgress)
			}
			m.wantIntact(to)
		}},
		{"delete and create", func(m *moveTest, to int) {
			wantCode(m.t, m.leader(catalogHome).Cluster().Delete(m.Context(), account, "S"), 0)
			m.Create(api.StreamConfig{Name: "S", Replicas: to})
			if m.wantOnly(to); len(m.LeaderOf("S").Stream("S").Consumers()) > 0 {
				m.t.Error("the deleted stream is back")
			}
		}},
	}
	for round := range max(*moveRounds, 1) {
		for i, fault := range faults {
			for k, step := range moveSteps {
				if *moveRounds == 0 && (i+k)%3 != 0 {
					continue
				}
				route := routes[(round+i+k)%len(routes)]
				t.Run(fmt.Sprintf("%s/%s/R%d to R%d", fault.name, step, route[0], route[1]), func(t *testing.T) {
					moveScenario(t, 4, api.StreamConfig{Replicas: route[0]}, func(m *moveTest) {
						m.request(route[1])
						m.reach(step)
						time.Sleep(time.Duration(round/len(routes)%8) * time.Millisecond)
						fault.run(m, route[1])
					})
				})
			}
		}
	}
}

func TestMoveThawsWithoutTarget(t *testing.T) {
	moveScenario(t, 3, api.StreamConfig{}, func(m *moveTest) {
		m.request(1)
		m.reach("frozen")
		resume := m.leader(m.to).Disk.Hang()
		time.Sleep(40 * time.Second)
		resume()
		m.wantIntact(1)
		m.wantPauseBelow(4 * time.Second)
	})
}

func TestMoveDoesNotFreezeWithoutCatalog(t *testing.T) {
	moveScenario(t, 5, api.StreamConfig{}, func(m *moveTest) {
		m.request(1)
		m.reach("copying")
		m.Isolate(m.leader(m.from), m.leader(m.to))
		time.Sleep(8 * time.Second)
		m.Network.HealAll()
		m.wantIntact(1)
		m.wantPauseBelow(time.Second)
	})
}

// flood publishes messages of 64 KiB and does not wait for them.
func flood(n *clustertest.Node, messages int) {
	if s := n.Stream("S"); s != nil {
		p := n.Cluster().Engine().NewPublisher(func([]streams.Result) {})
		m := &streams.Pub{Subject: []byte("S"), Payload: make([]byte, 64<<10)}
		for range messages {
			p.Add(s, m)
		}
		p.Flush()
	}
}

func TestMoveToFullTargetIsCanceled(t *testing.T) {
	for name, limit := range map[string]func(*clustertest.Node){
		"disk": func(n *clustertest.Node) { n.Disk.SetCapacity(n.Disk.Used() + 256<<10) },
		"limit": func(n *clustertest.Node) {
			settings := n.Options.Settings
			settings.MaxStorage = 384 << 10
			n.Cluster().Configure(settings)
		},
	} {
		t.Run(name, func(t *testing.T) {
			moveScenario(t, 3, api.StreamConfig{}, func(m *moveTest) {
				flood(m.LeaderOf("S"), 8)
				m.request(1)
				limit(m.leader(m.to))
				if m.wantOnly(1); m.record().Home != m.from || !strings.Contains(m.Log(), "Canceling the move") {
					m.t.Errorf("the move was not canceled: %+v", m.record())
				}
				m.wantPauseBelow(time.Second)
			})
		})
	}
}

// The publisher writes 8 MiB a second, and the slow link carries about 5.
func TestMoveOvertakesFasterPublisher(t *testing.T) {
	moveScenario(t, 2, api.StreamConfig{Storage: api.StorageMemory, MaxBytes: 24 << 20}, func(m *moveTest) {
		source := m.LeaderOf("S")
		old := source.Stream("S")
		flood(source, 64)
		m.request(1)
		m.reach("copying")
		m.Network.SetLatency(100 * time.Millisecond)
		for start := time.Now(); m.record().Target != nil; time.Sleep(time.Second / 16) {
			if flood(source, 8); time.Since(start) > 2*time.Minute {
				m.t.Fatal("the move does not end")
			}
		}
		m.wantOnly(1)
		m.wantPauseBelow(8 * time.Second)
		if got := m.LeaderOf("S").Stream("S").State(); got.NumDeleted > 0 || got.Bytes < 23<<20 || got.LastSeq < old.State().LastSeq {
			m.t.Errorf("state %+v, and at the source %+v", got, old.State())
		}
	})
}

func TestMovesTakeTurns(t *testing.T) {
	scenario(t, 0, func(t *testing.T, c *clustertest.Cluster) {
		var quiesced atomic.Int32
		proceed := make(chan struct{})
		c.Options.Quiesce = func(ctx context.Context, _ []*streams.Stream, _ cluster.Successor) func() {
			quiesced.Add(1)
			select {
			case <-proceed:
			case <-ctx.Done():
			}
			return func() { quiesced.Add(-1) }
		}
		c.Grow(1)
		names := strings.Fields("A B C D E F G H I J")
		for _, name := range names {
			fill(c, name, 1)
		}
		c.Add("new").Start()
		c.Settle()
		for _, name := range names {
			config := api.StreamConfig{Name: name, Placement: &api.Placement{Tags: []string{"new"}}}
			_, err := c.Any().Update(c.Context(), account, clustertest.Config(config))
			wantCode(t, err, 0)
		}
		time.Sleep(time.Second)
		eventually(t, c, 0, 4, quiesced.Load)
		close(proceed)
		eventually(t, c, time.Second, len(names), stored(c.Nodes()[1]))
		eventually(t, c, time.Second, 0, stored(c.Nodes()[0]))
		eventually(t, c, time.Second, 0, quiesced.Load)
	})
}

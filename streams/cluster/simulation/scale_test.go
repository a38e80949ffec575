package simulation

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
	"shoal/streams/disk"
)

var (
	scaleNodes     = flag.Int("nodes", 0, "run TestScale with this many nodes")
	scaleStreams   = flag.Int("streams", 1000, "streams in TestScale")
	scaleConsumers = flag.Int("consumers", 100, "consumers of each stream in TestScale")
	scaleMessages  = flag.Int("messages", 120, "messages of 1 KiB for each stream in TestScale")
)

const payloadSize = 1 << 10

// TestScale prints the simulated figures of docs/streams-scale.md.
func TestScale(t *testing.T) {
	if *scaleNodes == 0 {
		t.Skip("runs only with -nodes; see docs/streams-scale.md")
	}
	if *scaleNodes < 3 || *scaleStreams < *scaleNodes || *scaleMessages < 1 || *scaleConsumers < 0 {
		t.Fatal("the test needs at least 3 nodes, a stream for each node, and a message for each stream")
	}
	synctest.Test(t, func(t *testing.T) {
		s := &scale{Cluster: clustertest.New(t), t: t}
		s.timed("form", s.form)
		s.reportHeap("empty")
		s.timed("create streams", s.createStreams)
		s.reportHeap("with streams")
		terms := s.terms()
		took := s.timed("publish", func() { s.onLeaders(s.publish) })
		t.Logf("messages a second: %.0f", float64(*scaleStreams**scaleMessages)/took.Seconds())
		s.timed("create consumers", func() { s.onLeaders(s.createConsumers) })
		s.reportIdle()
		s.reportHeap("with messages and consumers")
		t.Logf("elections under load: %d", s.terms()-terms)
		s.loseNode()
		s.verify()
	})
}

// scale is one run of TestScale.
type scale struct {
	*clustertest.Cluster
	t *testing.T
}

func streamName(i int) string { return "orders" + strconv.Itoa(i) }

func (s *scale) timed(what string, work func()) time.Duration {
	began := time.Now()
	work()
	s.t.Logf("%s: %.2f s", what, time.Since(began).Seconds())
	if s.t.Failed() {
		s.t.FailNow()
	}
	return time.Since(began)
}

func (s *scale) form() {
	// Each group seals four times during the publishes, so all sizes pay the same share for seals.
	s.Options.Engine.SealSize = max(int64(*scaleStreams**scaleMessages*payloadSize / *scaleNodes / 4), 64<<10)
	s.Network.SetLatency(linkLatency)
	s.Network.SetBandwidth(linkBandwidth)
	for range *scaleNodes {
		n := s.Add()
		n.WrapFS = func(fs disk.FS) disk.FS { return &modelDisk{FS: fs} }
		n.Start()
	}
	s.Settle()
}

func (s *scale) createStreams() {
	const clients = 16
	var all sync.WaitGroup
	for first := range clients {
		all.Go(func() {
			for i := first; i < *scaleStreams; i += clients {
				config := clustertest.Config(api.StreamConfig{Name: streamName(i), Replicas: 3})
				if _, _, err := s.Any().Create(s.Context(), clustertest.Account, config, time.Time{}); err != nil {
					s.t.Errorf("create %s: %v", config.Name, err)
					return
				}
			}
		})
	}
	all.Wait()
	s.Settle()
}

// onLeaders runs work for all groups at once, with the handles of their leaders.
func (s *scale) onLeaders(work func(*streams.Engine, []*streams.Stream)) {
	var all sync.WaitGroup
	for _, n := range s.Running() {
		e := n.Cluster().Engine()
		for _, r := range e.Replicas() {
			if list := r.Streams(); r.IsLeader() && len(list) > 0 && list[0].Account() == clustertest.Account {
				all.Go(func() { work(e, list) })
			}
		}
	}
	all.Wait()
}

// window limits the proposals that wait for their results.
type window struct {
	t     *testing.T
	slots chan struct{}
}

func (s *scale) newWindow() window { return window{s.t, make(chan struct{}, 1024)} }

func (w window) take() { w.slots <- struct{}{} }

func (w window) done(r streams.Result) {
	if r.Err != nil && !w.t.Failed() {
		w.t.Errorf("a proposal failed: %v", r.Err)
	}
	<-w.slots
}

func (w window) drain() {
	for range cap(w.slots) {
		w.take()
	}
}

func (s *scale) publish(e *streams.Engine, list []*streams.Stream) {
	w, payload := s.newWindow(), make([]byte, payloadSize)
	p := e.NewPublisher(func(results []streams.Result) {
		for _, r := range results {
			w.done(r)
		}
	})
	for range *scaleMessages {
		for _, st := range list {
			w.take()
			if err := p.Add(st, &streams.Pub{Subject: []byte(st.Name()), Reply: []byte{'.'}, Payload: payload}); err != nil {
				w.done(streams.Result{Err: err})
			}
			p.Flush()
		}
	}
	w.drain()
}

func (s *scale) createConsumers(_ *streams.Engine, list []*streams.Stream) {
	w := s.newWindow()
	for i := range *scaleConsumers {
		name := "worker" + strconv.Itoa(i)
		config := &api.ConsumerConfig{
			Durable: name, Name: name, AckPolicy: api.AckExplicit, AckWait: 30 * time.Second, MaxDeliver: -1, MaxWaiting: 512, MaxAckPending: 1000,
		}
		config.SetRequiredLevel()
		for _, st := range list {
			w.take()
			st.PutConsumer(name, config, time.Time{}, streams.Position{}, w.done)
		}
	}
	w.drain()
}

// terms returns the sum of the terms of all groups.
func (s *scale) terms() (sum uint64) {
	for _, n := range s.Running() {
		for _, r := range n.Cluster().Engine().Replicas() {
			if r.IsLeader() {
				sum += r.Status().Term
			}
		}
	}
	return sum
}

// reportHeap leaves out the simulated disks, which are on the heap too.
func (s *scale) reportHeap(when string) {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	var stored int64
	for _, n := range s.Nodes() {
		stored += n.Disk.Used()
	}
	nodes := int64(*scaleNodes)
	s.t.Logf("a node, %s: heap %d MiB, disk %d MiB", when, (int64(stats.HeapAlloc)-stored)/nodes>>20, stored/nodes>>20)
}

func (s *scale) reportIdle() {
	const seconds = 5
	time.Sleep(seconds * time.Second) // for the last seals
	before := s.Network.Written()
	time.Sleep(seconds * time.Second)
	s.t.Logf("an idle node sends %d bytes a second", (s.Network.Written()-before)/seconds/int64(*scaleNodes))
}

// loseNode destroys the catalog's leader, and starts it again with an empty disk.
func (s *scale) loseNode() {
	nodes, leader := s.Nodes(), s.Any().CatalogLeader()
	victim := nodes[slices.IndexFunc(nodes, func(n *clustertest.Node) bool { return n.Cluster().ID() == leader })]
	s.timed("new leaders", func() {
		victim.LoseDisk()
		s.Await(time.Minute, func() error {
			for _, g := range s.Any().Report().Groups {
				if g.Cluster.Leader == "" || g.Cluster.Leader == victim.Name {
					return fmt.Errorf("group %d has no leader", g.ID)
				}
			}
			return nil
		})
	})
	before := s.Network.Written()
	s.timed("full replication", func() {
		victim.Start()
		s.Await(5*time.Minute, s.CheckSettled)
	})
	s.t.Logf("sent meanwhile: %d MiB", (s.Network.Written()-before)>>20)
}

func (s *scale) verify() {
	for i := range *scaleStreams {
		name, complete := streamName(i), 0
		for _, n := range s.Holders(name) {
			if st := n.Stream(name); st.State().LastSeq == uint64(*scaleMessages) && st.ConsumerCount() == *scaleConsumers {
				complete++
			}
		}
		if complete < 3 {
			s.t.Fatalf("%s has %d complete replicas", name, complete)
		}
	}
}

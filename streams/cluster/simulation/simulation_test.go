package simulation

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
	"shoal/streams/disk"
)

var (
	histories = flag.Int("histories", 0, "number of random histories")
	firstSeed = flag.Int("first", 1, "seed of the first history")
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSimulation(t *testing.T) {
	acked := 0
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { acked += simulate(t, uint64(seed)) })
		})
	}
	t.Logf("%d histories, %d acknowledged messages", *histories, acked)
}

// TestKnownFaults runs the seeds that have found a bug.
func TestKnownFaults(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a summary after a damaged index has interrupted an entry": 71,
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { simulate(t, seed) }) })
	}
}

// history is one run. It has episodes of random faults, and after each the cluster must heal completely.
type history struct {
	*clustertest.Cluster
	*rand.Rand
	t       *testing.T
	speeds  map[*clustertest.Node]*speed
	clients []*client

	victim   *clustertest.Node // the only node that loses data in this episode, or nil
	requests sync.WaitGroup
}

func simulate(t *testing.T, seed uint64) (acked int) {
	h := &history{Cluster: clustertest.New(t), Rand: rand.New(rand.NewPCG(seed, 0)), t: t, speeds: map[*clustertest.Node]*speed{}}
	h.Seed, h.Options.Engine.SealSize = seed<<16, 48<<10
	h.Options.Settings.ReplaceAfter = pick(h, time.Second, 4*time.Second, time.Hour)
	h.Network.SetLatency(pick(h, 0, time.Millisecond, 8*time.Millisecond))
	for range pick(h, 3, 3, 4, 5) {
		h.addNode()
	}
	h.Settle()
	for _, config := range []api.StreamConfig{
		{Name: "LOG", Replicas: 3},
		{Name: "RING", Replicas: 3, MaxMsgs: ringSize},
		{Name: "KV", Replicas: len(h.Nodes()), MaxMsgsPerSubject: 1, Compression: api.CompressionS2},
	} {
		h.Create(config)
		h.clients = append(h.clients, &client{
			history: h, random: rand.New(rand.NewPCG(seed, h.Uint64())), config: config, acked: map[uint64]int{}, refused: map[int]bool{},
		})
	}
	for range 3 {
		h.episode()
	}
	time.Sleep(2 * time.Second) // for the comparison of the last files
	for _, alarm := range []string{"different files", "does not fit its group", "internal error", "does not list it"} {
		if strings.Contains(h.Log(), alarm) {
			t.Errorf("the log has %q", alarm)
		}
	}
	for _, c := range h.clients {
		acked += len(c.acked)
	}
	return acked
}

func pick[T any](h *history, choices ...T) T { return choices[h.IntN(len(choices))] }

func (h *history) addNode() {
	n := h.Add()
	s := &speed{journal: pick(h, 0, time.Millisecond, 15*time.Millisecond), sealed: pick(h, 0, 5*time.Millisecond, 100*time.Millisecond)}
	h.speeds[n], n.Seeded = s, true
	n.WrapFS = func(fs disk.FS) disk.FS { return slowDisk{fs, s} }
	n.Start()
}

func (h *history) episode() {
	h.Await(time.Minute, h.verify)
	ctx, stop := context.WithCancel(context.Background())
	var load sync.WaitGroup
	for _, c := range h.clients {
		load.Go(func() { c.run(ctx) })
	}
	isFragile := func(c *client) bool { return len(h.Holders(c.config.Name)) < 3 }
	if h.victim = nil; h.IntN(3) > 0 && !slices.ContainsFunc(h.clients, isFragile) {
		h.victim = pick(h, h.Nodes()...)
		h.loseData(h.victim)
	}
	for range 14 {
		time.Sleep(time.Duration(h.Int64N(int64(pick(h, 30*time.Millisecond, 500*time.Millisecond, 2500*time.Millisecond)))))
		pick(h, h.crash, h.cut, h.troubleDisk, h.request, h.request, h.mend, h.mend)(pick(h, h.Nodes()...))
	}
	h.requests.Wait()
	h.Note("healing")
	for _, n := range h.Nodes() {
		h.mend(n)
	}
	time.Sleep(time.Second)
	stop()
	load.Wait()
	h.Await(2*time.Minute, h.verify)
}

func (h *history) verify() error {
	for _, n := range h.Nodes() {
		if e := n.Cluster().Engine(); e != nil && e.Err() != nil {
			h.mend(n) // A planned failure has struck late.
		}
	}
	err := h.CheckSettled()
	for i := 0; i < len(h.Nodes()) && err == nil; i++ {
		n := h.Nodes()[i]
		if slices.ContainsFunc(n.Cluster().Engine().Replicas(), func(r *streams.Replica) bool { return len(r.Transits()) > 0 }) {
			err = fmt.Errorf("%s has the remains of a move", n.Name)
		}
	}
	for i := 0; i < len(h.clients) && err == nil; i++ {
		err = h.clients[i].verify()
	}
	return err
}

package chaos_test

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/chaos"
	"shoal/compat/internal/lab"
)

// These tests run the scenarios of scripts/chaos once, with shorter faults. The time limits are at least ten
// times the values on an idle machine. The test process relays the nodes' packets and measures latency, so it
// runs no other tests.

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "chaos-build-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	broker.UseBuildDir(dir)
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var checkLab = sync.OnceValue(lab.Check)

// chaosContestant returns shoal as a contestant and marks the test as parallel. It skips the test if the
// machine cannot run a lab, except in CI.
func chaosContestant(t *testing.T) chaos.Contestant {
	if err := checkLab(); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal("cannot create the lab network: ", err)
		}
		t.Skip("cannot create the lab network: ", err)
	}
	t.Parallel()
	return chaos.Contestant{Name: "shoal", Kind: broker.Shoal}
}

// chaosSettings keep all tests of this file together under a minute, even one after the other.
var chaosSettings = chaos.Settings{
	Split: 8 * time.Second, Fault: 5 * time.Second, DetectTimeout: 40 * time.Second, Settle: 500 * time.Millisecond,
}

func checkWithin(t *testing.T, what string, took chaos.Seconds, limit float64) {
	t.Helper()
	t.Logf("%s: %.3f s", what, float64(took))
	if !(float64(took) <= limit) {
		t.Errorf("%s: took %.3f s instead of at most %v s", what, float64(took), limit)
	}
}

// checkDelivery fails the test if messages between healthy nodes were lost or duplicated.
func checkDelivery(t *testing.T, o *chaos.Outcome) {
	t.Helper()
	t.Logf("queue group: %+v, %+v of them until it was noticed, %+v after that; subscribers: %+v", o.Queue, o.BeforeDetection, o.AfterDetection, o.Plain)
	if o.Plain.Sent == 0 || o.Plain.Lost > 0 || o.Plain.Duplicated > 0 {
		t.Errorf("subscribers on healthy nodes: %+v", o.Plain)
	}
	if o.Queue.Sent == 0 || o.Queue.Duplicated > 0 || o.AfterDetection.Lost > 0 {
		t.Errorf("queue group: %+v, after it was noticed: %+v", o.Queue, o.AfterDetection)
	}
}

// TestChaosKill checks that all nodes detect a killed node immediately.
func TestChaosKill(t *testing.T) {
	o, err := chaos.Kill(chaosContestant(t), chaosSettings)
	must(t, err)
	checkWithin(t, "out of connect_urls", o.OutOfURLs, 5)
	checkWithin(t, "out of routes", o.OutOfRoutes, 5)
	checkWithin(t, "healed", o.Healed, 20)
	checkDelivery(t, &o)
}

// TestChaosLeave stops a node gracefully.
func TestChaosLeave(t *testing.T) {
	o, err := chaos.Leave(chaosContestant(t), chaosSettings)
	must(t, err)
	checkWithin(t, "out of connect_urls", o.OutOfURLs, 5)
	checkWithin(t, "out of routes", o.OutOfRoutes, 5)
	checkWithin(t, "healed", o.Healed, 20)
	checkDelivery(t, &o)
}

// TestChaosFreeze suspends a node, so its connections stay open but silent.
func TestChaosFreeze(t *testing.T) {
	o, err := chaos.Freeze(chaosContestant(t), chaosSettings)
	must(t, err)
	checkWithin(t, "out of queues", o.OutOfQueues, 10)
	checkWithin(t, "out of connect_urls", o.OutOfURLs, 40)
	checkWithin(t, "out of routes", o.OutOfRoutes, 40)
	checkWithin(t, "healed", o.Healed, 20)
	checkDelivery(t, &o)
}

// TestChaosPartition splits the network until each half has declared the other half failed.
func TestChaosPartition(t *testing.T) {
	o, err := chaos.Partition(chaosContestant(t), chaosSettings)
	must(t, err)
	checkWithin(t, "healed", o.Healed, 20)
	checkDelivery(t, &o)
}

// TestChaosLoss drops 30% of the gossip packets and no others. No node may be declared failed.
func TestChaosLoss(t *testing.T) {
	o, err := chaos.Break(chaosContestant(t), chaosSettings, lab.Fault{Loss: 0.3, OnlyUDP: true},
		func(nodes []*lab.Node) []*lab.Node { return nodes })
	must(t, err)
	if o.Withdrawn > 0 || o.Cut > 0 {
		t.Errorf("%d addresses were withdrawn and %d routes cut, although all nodes work", o.Withdrawn, o.Cut)
	}
	checkWithin(t, "healed", o.Healed, 20)
	checkDelivery(t, &o)
}

// TestChaosJoin forms a cluster from nodes that know only the seed.
func TestChaosJoin(t *testing.T) {
	took, err := chaos.Join(chaosContestant(t), chaosSettings, 10)
	must(t, err)
	checkWithin(t, "full mesh", took, 10)
}

package mesh

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

func TestAlone(t *testing.T) {
	t.Parallel()
	l, err := testNet.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	nobody := l.Addr().String()
	l.Close()
	for _, tt := range []struct {
		named   string
		cluster ClusterOptions
	}{
		{"join", ClusterOptions{GossipProfile: membership.Local, Join: []string{nobody}}},
		{"routes", ClusterOptions{GossipProfile: membership.Local, Routes: []*url.URL{{Scheme: "nats", Host: nobody}}}},
		{"routes", ClusterOptions{NoGossip: true, Routes: []*url.URL{{Scheme: "nats", Host: nobody}}}},
	} {
		n := startPeer(t, "n", tt.cluster, nil)
		var a alone
		wiretest.Eventually(t, "an attempt has failed", func() bool {
			if last := n.members.alone.dial.Load(); last != nil {
				a.dial.Store(last)
			}
			_, why := a.lastFailure(n)
			return why != ""
		})
		began := time.Now()
		for _, step := range []struct {
			after time.Duration
			alone bool
		}{{0, false}, {aloneAfter / 2, false}, {aloneAfter, true}, {aloneAfter + time.Second, true}} {
			a.update(n, began.Add(step.after))
			if why := a.why.Load(); (why != nil) != step.alone || why != nil && !(strings.Contains(*why, nobody) && strings.Contains(*why, tt.named)) {
				t.Errorf("%s, after %v: %v", tt.named, step.after, why)
			}
		}
		tt.cluster.Join, tt.cluster.Routes = nil, nil
		other := startPeer(t, "other", tt.cluster, []*Mesh{n})
		waitForMesh(t, []*Mesh{n, other})
		if a.update(n, began.Add(time.Hour)); a.why.Load() != nil {
			t.Error("it is not alone any more")
		}
	}
}

// TestOwnSeed has a node join nobody but itself.
func TestOwnSeed(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Cluster: ClusterOptions{Host: "127.0.0.1", Port: transport.RandomPort, GossipProfile: membership.Local}})
	own := n.Addr().String()
	opts := *n.options()
	opts.Cluster.Join = []string{own} // as if the port had been known before
	n.opts.Store(&opts)
	if err := n.Membership().Join(t.Context(), opts.Cluster.Join); err == nil {
		t.Error("it takes itself for another server")
	}
	wiretest.Eventually(t, "it has found itself", n.Membership().IsOwnSeed)
	var a alone
	began := time.Now()
	count := func() int { return strings.Count(log.String(), "--join "+own+" is this server itself") }
	before := count() // the node looks as well
	a.checkSeeds(n, began)
	a.checkSeeds(n, began.Add(ownSeedAfter/2))
	if a.ownSeedTold {
		t.Error("it does not wait for others")
	}
	a.checkSeeds(n, began.Add(ownSeedAfter))
	a.checkSeeds(n, began.Add(2*ownSeedAfter))
	if !a.ownSeedTold || count() == before {
		t.Errorf("it does not say that it is alone:\n%s", log.String())
	}

	other := startPeer(t, "other", ClusterOptions{GossipProfile: membership.Local, Join: []string{own}}, nil)
	waitForMesh(t, []*Mesh{n, other})
	if other.Membership().IsOwnSeed() {
		t.Error("another node takes the seed for itself")
	}
	a = alone{}
	if a.checkSeeds(n, began); !a.ownSeedTold {
		t.Error("it would say that it is alone when the others stop")
	}
}

// TestAloneAgain has a node be alone twice within a minute. Both times are in the log, from beginning to end.
func TestAloneAgain(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	logger := slog.New(slog.NewTextHandler(&log, nil))
	var a alone
	now := time.Now()
	for range 2 {
		for range 3 {
			a.note(logger, "join", "nobody", now)
			now = now.Add(aloneAfter)
		}
		a.note(logger, "", "", now)
	}
	if got := log.String(); strings.Count(got, "This server is alone") != 2 || strings.Count(got, "not alone any more") != 2 {
		t.Errorf("got\n%s", got)
	}
}

// TestAloneOnPurpose has a node know of no other, or of none but itself.
func TestAloneOnPurpose(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	n.targets.configure(routeURL(n))
	n.wakeDialer()
	wiretest.Eventually(t, "it has found itself", func() bool { return n.Targets()[0].State == string(targetSelf) })
	if _, why := n.members.alone.lastFailure(n); why != "" {
		t.Errorf("it says that it is alone: %s", why)
	}
}

// TestAloneAfterGoodbyes has the last other server of a cluster stop in good order, so that one is left, and later crash.
func TestAloneAfterGoodbyes(t *testing.T) {
	t.Parallel()
	for _, goodbye := range []bool{true, false} {
		nodes := startMesh(t, 2)
		n, last := nodes[1], nodes[0]
		wiretest.Eventually(t, "they have met", func() bool { return n.peerLog.nameOf(last.id) != "" })
		if !goodbye {
			last.Cut()
		} else if err := shutdown(last); err != nil {
			t.Fatal(err)
		}
		var a alone
		wiretest.Eventually(t, "the node looks for the other one in vain", func() bool {
			a.dial.Store(n.members.alone.dial.Load())
			_, why := a.lastFailure(n)
			return why != "" && n.peerLog.allLeft() == goodbye
		})
		now := time.Now()
		a.update(n, now)
		a.update(n, now.Add(aloneAfter))
		if why := a.why.Load(); (why == nil) != goodbye {
			t.Errorf("the other one has said goodbye: %v; the node is alone: %v", goodbye, why != nil)
		}
	}
}

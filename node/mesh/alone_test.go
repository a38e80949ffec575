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
		m := startPeer(t, "n", tt.cluster, nil)
		var a alone
		wiretest.Eventually(t, "an attempt has failed", func() bool {
			if last := m.members.alone.dialError.Load(); last != nil {
				a.dialError.Store(last)
			}
			_, why := a.lastFailure(m)
			return why != ""
		})
		began := time.Now()
		for _, step := range []struct {
			after time.Duration
			alone bool
		}{{0, false}, {aloneAfter / 2, false}, {aloneAfter, true}, {aloneAfter + time.Second, true}} {
			a.update(m, began.Add(step.after))
			if why := a.reason.Load(); (why != nil) != step.alone || why != nil && !(strings.Contains(*why, nobody) && strings.Contains(*why, tt.named)) {
				t.Errorf("%s, after %v: %v", tt.named, step.after, why)
			}
		}
		tt.cluster.Join, tt.cluster.Routes = nil, nil
		other := startPeer(t, "other", tt.cluster, []*Mesh{m})
		waitForMesh(t, []*Mesh{m, other})
		if a.update(m, began.Add(time.Hour)); a.reason.Load() != nil {
			t.Error("it is not alone any more")
		}
	}
}

// TestOwnSeed checks the warning for a server that is its own only seed.
func TestOwnSeed(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	m := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Cluster: ClusterOptions{Host: "127.0.0.1", Port: transport.RandomPort, GossipProfile: membership.Local}})
	own := m.Addr().String()
	opts := *m.options()
	opts.Cluster.Join = []string{own} // as if the port had been known before
	m.opts.Store(&opts)
	if err := m.Membership().Join(t.Context(), opts.Cluster.Join); err == nil {
		t.Error("it takes itself for another server")
	}
	wiretest.Eventually(t, "it has found itself", m.Membership().IsOwnSeed)
	var a alone
	began := time.Now()
	count := func() int { return strings.Count(log.String(), "--join "+own+" is this server itself") }
	before := count() // the mesh runs the same check
	a.checkSeeds(m, began)
	a.checkSeeds(m, began.Add(ownSeedAfter/2))
	if a.ownSeedLogged {
		t.Error("it does not wait for others")
	}
	a.checkSeeds(m, began.Add(ownSeedAfter))
	a.checkSeeds(m, began.Add(2*ownSeedAfter))
	if !a.ownSeedLogged || count() == before {
		t.Errorf("it does not say that it is alone:\n%s", log.String())
	}

	other := startPeer(t, "other", ClusterOptions{GossipProfile: membership.Local, Join: []string{own}}, nil)
	waitForMesh(t, []*Mesh{m, other})
	if other.Membership().IsOwnSeed() {
		t.Error("another node takes the seed for itself")
	}
	a = alone{}
	if a.checkSeeds(m, began); !a.ownSeedLogged {
		t.Error("it would say that it is alone when the others stop")
	}
}

// TestAloneAgain checks that two periods alone within a minute are both logged.
func TestAloneAgain(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	logger := slog.New(slog.NewTextHandler(&log, nil))
	var a alone
	now := time.Now()
	for range 2 {
		for range 3 {
			a.record(logger, "join", "nobody", now)
			now = now.Add(aloneAfter)
		}
		a.record(logger, "", "", now)
	}
	if got := log.String(); strings.Count(got, "This server is alone") != 2 || strings.Count(got, "not alone any more") != 2 {
		t.Errorf("got\n%s", got)
	}
}

// TestAloneOnPurpose checks that a server whose only route is itself reports no problem.
func TestAloneOnPurpose(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	m.targets.addConfigured(routeURL(m))
	m.wakeDialer()
	wiretest.Eventually(t, "it has found itself", func() bool { return m.Targets()[0].State == string(targetSelf) })
	if _, why := m.members.alone.lastFailure(m); why != "" {
		t.Errorf("it says that it is alone: %s", why)
	}
}

// TestAloneAfterGoodbyes checks that the last server is alone after a peer's crash, but not after its
// goodbye.
func TestAloneAfterGoodbyes(t *testing.T) {
	t.Parallel()
	for _, goodbye := range []bool{true, false} {
		nodes := startMesh(t, 2)
		m, last := nodes[1], nodes[0]
		wiretest.Eventually(t, "they have met", func() bool { return m.peerLog.nameOf(last.id) != "" })
		if !goodbye {
			last.Cut()
		} else if err := shutdown(last); err != nil {
			t.Fatal(err)
		}
		var a alone
		wiretest.Eventually(t, "dialing the peer has failed", func() bool {
			a.dialError.Store(m.members.alone.dialError.Load())
			_, why := a.lastFailure(m)
			return why != "" && m.peerLog.allLeft() == goodbye
		})
		now := time.Now()
		a.update(m, now)
		a.update(m, now.Add(aloneAfter))
		if why := a.reason.Load(); (why == nil) != goodbye {
			t.Errorf("the other one has said goodbye: %v; the node is alone: %v", goodbye, why != nil)
		}
	}
}

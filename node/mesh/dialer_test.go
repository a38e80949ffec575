package mesh

import (
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// TestBothDial has two nodes dial each other at the same moment, again and again: they end with one
// route, and keep it.
func TestBothDial(t *testing.T) {
	t.Parallel()
	rounds := 200
	if testing.Short() {
		rounds = 20
	}
	for range rounds {
		a := startPeer(t, "a", ClusterOptions{}, nil)
		b := startPeer(t, "b", ClusterOptions{}, nil)
		a.targets.configure(routeURL(b))
		b.targets.configure(routeURL(a))
		a.wakeDialer()
		b.wakeDialer()
		nodes := []*Mesh{a, b}
		waitForMesh(t, nodes)
		for _, n := range nodes {
			wiretest.Eventually(t, "one connection is left", func() bool { return len(n.routes.everyone()) == 1 })
		}
		if ra, rb := a.Routes(false)[0], b.Routes(false)[0]; ra.Solicited == rb.Solicited {
			t.Fatalf("both ends solicited: %v", ra.Solicited)
		}
		for _, n := range nodes {
			if err := shutdown(n); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestLostRouteIsMadeAgain cuts routes, also between nodes that have only heard of each other.
func TestLostRouteIsMadeAgain(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 4)
	subs := subscribeEverywhere(t, nodes)
	for i, n := range nodes {
		routes := n.routes.registered() // one may be lost already, by the node before
		lost := routes[i%len(routes)]
		lost.Cut(&transport.Ending{Reason: transport.ReasonRouteRemoved})
		wiretest.Eventually(t, "the route is lost", func() bool { return n.routes.inSlot(lost.peer().ID, soleSlot) != lost })
	}
	waitForMesh(t, nodes)
	wantEverybodyReached(t, nodes, subs)
	for _, s := range subs {
		s.Sync()
	}
}

// TestLeavingNodeIsForgotten checks that nobody looks for a node that has left in good order.
func TestLeavingNodeIsForgotten(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 3)
	gone := nodes[2]
	if err := shutdown(gone); err != nil {
		t.Fatal(err)
	}
	waitForMesh(t, nodes[:2])
	for _, n := range nodes[:2] {
		wiretest.Eventually(t, n.host.Name()+" has forgotten "+gone.host.Name(), func() bool {
			for _, p := range n.Targets() {
				if p.ID == gone.id {
					return false
				}
			}
			return true
		})
	}
}

func TestRouteToItself(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	n.targets.configure(routeURL(n))
	n.wakeDialer()
	wiretest.Eventually(t, "the route to itself is ignored", func() bool {
		peers := n.Targets()
		return len(peers) == 1 && peers[0].State == string(targetSelf)
	})
	if routes := n.Routes(false); len(routes) != 0 {
		t.Errorf("routes: %+v", routes)
	}
}

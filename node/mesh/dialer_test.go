package mesh

import (
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// TestBothDial checks that two servers that dial each other at the same time end up with one route.
func TestBothDial(t *testing.T) {
	rounds := 200
	if testing.Short() {
		rounds = 20
	}
	for range rounds {
		a := startPeer(t, "a", ClusterOptions{}, nil)
		b := startPeer(t, "b", ClusterOptions{}, nil)
		a.targets.addConfigured(routeURL(b))
		b.targets.addConfigured(routeURL(a))
		a.wakeDialer()
		b.wakeDialer()
		nodes := []*Mesh{a, b}
		waitForMesh(t, nodes)
		for _, m := range nodes {
			wiretest.Eventually(t, "one connection is left", func() bool { return len(m.routes.connections()) == 1 })
		}
		if ra, rb := a.Routes(false)[0], b.Routes(false)[0]; ra.Solicited == rb.Solicited {
			t.Fatalf("both ends solicited: %v", ra.Solicited)
		}
		for _, m := range nodes {
			if err := shutdown(m); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestLostRouteIsRedialed cuts configured and discovered routes.
func TestLostRouteIsRedialed(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 4)
	subs := subscribeEverywhere(t, nodes)
	for i, m := range nodes {
		routes := m.routes.registered() // the previous round may have cut one
		lost := routes[i%len(routes)]
		lost.Cut(&transport.Ending{Reason: transport.ReasonRouteRemoved})
		wiretest.Eventually(t, "the route is lost", func() bool { return m.routes.inSlot(lost.peer().ID, soleSlot) != lost })
	}
	waitForMesh(t, nodes)
	wantFullDelivery(t, nodes, subs)
	for _, s := range subs {
		s.Sync()
	}
}

// TestLeavingNodeIsForgotten checks that a server is not dialed after its goodbye.
func TestLeavingNodeIsForgotten(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 3)
	gone := nodes[2]
	if err := shutdown(gone); err != nil {
		t.Fatal(err)
	}
	waitForMesh(t, nodes[:2])
	for _, m := range nodes[:2] {
		wiretest.Eventually(t, m.host.Name()+" has forgotten "+gone.host.Name(), func() bool {
			for _, p := range m.Targets() {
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
	m := startLone(t)
	m.targets.addConfigured(routeURL(m))
	m.wakeDialer()
	wiretest.Eventually(t, "the route to itself is ignored", func() bool {
		peers := m.Targets()
		return len(peers) == 1 && peers[0].State == string(targetSelf)
	})
	if routes := m.Routes(false); len(routes) != 0 {
		t.Errorf("routes: %+v", routes)
	}
}

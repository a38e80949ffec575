package mesh

import (
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestQuietRoutesAreTried has nothing come over the routes of a node: it tries each in turn, one at a time.
func TestQuietRoutesAreTried(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	startPeer(t, "a", ClusterOptions{Name: "C"}, []*Mesh{n})
	startPeer(t, "b", ClusterOptions{Name: "C"}, []*Mesh{n})
	wiretest.Eventually(t, "there are two routes", func() bool { return len(n.routes.registered()) == 2 })
	pongs := func() (sum uint64, tried int) {
		for _, r := range n.routes.registered() {
			sum += r.pongs.Load()
			if !r.tried.IsZero() {
				tried++
			}
		}
		return sum, tried
	}
	before, _ := pongs()
	var q quietRoutes
	now := time.Now().Add(time.Second)
	q.try(n, now)
	if _, tried := pongs(); tried != 0 {
		t.Error("a route is tried that has not been quiet")
	}
	now = now.Add(time.Hour)
	for want := range 3 {
		if _, tried := pongs(); tried != want {
			t.Errorf("%d routes have been tried, want %d", tried, want)
		}
		q.try(n, now)
		q.try(n, now.Add(quietStep/2)) // too soon
		now = now.Add(quietStep)
	}
	wiretest.Eventually(t, "the peers have answered", func() bool { sum, _ := pongs(); return sum >= before+2 })
}

// TestPeerWithoutGossipHangs has a peer stop to answer that no gossip watches over. The node finds out by itself, and says so
// wherever somebody looks, but keeps the route.
func TestPeerWithoutGossipHangs(t *testing.T) {
	t.Parallel()
	n := startLone(t, func(n *Mesh) { n.options().IdlePing = 10 * time.Millisecond })
	p := joinRoute(t, n, "X")
	silent := func() bool { return !n.Routes(false)[0].Silent.IsZero() }
	wiretest.Eventually(t, "the route counts as silent", silent)
	p.Want("PING\r\n") // one, as the others would say no more
	p.Send("PONG\r\n")
	wiretest.Eventually(t, "the route answers again", func() bool {
		if silent() {
			p.Send("PONG\r\n")
		}
		return !silent()
	})
}

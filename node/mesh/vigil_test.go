package mesh

import (
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestDrainingWithoutGossip checks that a node which drains is second choice, and then not any more.
func TestDrainingWithoutGossip(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 2)
	r := nodes[0].routes.registered()[0]
	hostOf(nodes[1]).draining.Store(true)
	nodes[1].Announce()
	wiretest.Eventually(t, "it is avoided", func() bool { return r.State().Penalties != 0 })
	hostOf(nodes[1]).draining.Store(false)
	nodes[1].Announce()
	wiretest.Eventually(t, "it is chosen again", func() bool { return r.State().Penalties == 0 })
}

// A peer that does not answer is closed after the number of PINGs for routes, which a reload may change.
func TestRoutePings(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", ClusterOptions{Name: "C", PingInterval: time.Hour, MaxPingsOut: 3}, nil)
	p := joinRoute(t, n, "X")
	r := n.routes.registered()[0]
	for range 2 {
		r.checkPing(time.Now())
		p.Want("PING\r\n")
	}
	reload(t, n, func(o *Options) { o.Cluster.MaxPingsOut = 2 })
	r.checkPing(time.Now().Add(2 * time.Hour)) // nothing has come for so long
	p.WantEnd("-ERR 'Stale Connection'\r\n")
}

// TestProbe has a route be probed by several who give it different times.
func TestProbe(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	p := joinRoute(t, n, "X")
	r := n.routes.registered()[0]
	r.probe(time.Hour)
	p.Want("PING\r\n")
	r.probe(2 * time.Hour) // the earlier end counts, and one PING is enough
	began := time.Now()
	if at := r.checkProbe(began); at.IsZero() || at.After(began.Add(time.Hour)) {
		t.Errorf("the route may take until %v", at)
	}
	p.Send("PONG\r\n")
	p.Sync()
	if at := r.checkProbe(began.Add(time.Hour)); !at.IsZero() {
		t.Errorf("an answer does not end it: %v", at)
	}
	r.probe(time.Hour)
	p.Want("PING\r\n")
	r.probe(time.Millisecond)
	r.checkProbe(began.Add(time.Hour)) // until then it has the benefit of having said something just now
	p.WantEnd("-ERR 'Stale Connection'\r\n")
}

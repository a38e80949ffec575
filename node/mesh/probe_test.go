package mesh

import (
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestDrainingWithoutGossip checks that a peer is penalized only while it drains.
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

// TestRoutePings checks that a silent route ends after MaxPingsOut pings, a limit that a reload can change.
func TestRoutePings(t *testing.T) {
	t.Parallel()
	m := startPeer(t, "n", ClusterOptions{Name: "C", PingInterval: time.Hour, MaxPingsOut: 3}, nil)
	p := joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	for range 2 {
		r.checkPing(time.Now())
		p.Want("PING\r\n")
	}
	reload(t, m, func(o *Options) { o.Cluster.MaxPingsOut = 2 })
	r.checkPing(time.Now().Add(2 * time.Hour)) // nothing has come for so long
	p.WantEnd("-ERR 'Stale Connection'\r\n")
}

// TestProbe runs overlapping probes with different timeouts.
func TestProbe(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	p := joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	r.probe(time.Hour)
	p.Want("PING\r\n")
	r.probe(2 * time.Hour) // keeps the earlier deadline and sends no second PING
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
	r.checkProbe(began.Add(time.Hour)) // before that, the recent input counts as progress
	p.WantEnd("-ERR 'Stale Connection'\r\n")
}

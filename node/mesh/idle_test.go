package mesh

import (
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestIdleRoutesArePinged checks that idle routes are pinged one at a time.
func TestIdleRoutesArePinged(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	startPeer(t, "a", ClusterOptions{Name: "C"}, []*Mesh{m})
	startPeer(t, "b", ClusterOptions{Name: "C"}, []*Mesh{m})
	wiretest.Eventually(t, "there are two routes", func() bool { return len(m.routes.registered()) == 2 })
	pongs := func() (sum uint64, tried int) {
		for _, r := range m.routes.registered() {
			sum += r.pongs.Load()
			if !r.lastIdlePing.IsZero() {
				tried++
			}
		}
		return sum, tried
	}
	before, _ := pongs()
	var q idlePinger
	now := time.Now().Add(time.Second)
	q.pingNext(m, now)
	if _, tried := pongs(); tried != 0 {
		t.Error("an active route was pinged")
	}
	now = now.Add(time.Hour)
	for want := range 3 {
		if _, tried := pongs(); tried != want {
			t.Errorf("%d routes have been tried, want %d", tried, want)
		}
		q.pingNext(m, now)
		q.pingNext(m, now.Add(idlePingInterval/2)) // too soon
		now = now.Add(idlePingInterval)
	}
	wiretest.Eventually(t, "the peers have answered", func() bool { sum, _ := pongs(); return sum >= before+2 })
}

// TestPeerWithoutGossipHangs checks that a silent peer without gossip is reported, and keeps its route.
func TestPeerWithoutGossipHangs(t *testing.T) {
	t.Parallel()
	m := startLone(t, func(m *Mesh) { m.options().IdlePing = 10 * time.Millisecond })
	p := joinRoute(t, m, "X")
	silent := func() bool { return !m.Routes(false)[0].Silent.IsZero() }
	wiretest.Eventually(t, "the route counts as silent", silent)
	p.Want("PING\r\n") // only one ping is outstanding
	p.Send("PONG\r\n")
	wiretest.Eventually(t, "the route answers again", func() bool {
		if silent() {
			p.Send("PONG\r\n")
		}
		return !silent()
	})
}

package pubsub

import (
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestHangingPeerIsAvoided has a peer stop to answer while it is chosen for a queue group, and then answer
// again.
func TestHangingPeerIsAvoided(t *testing.T) {
	b := newBroker(t, Options{})
	p, r := dialRoute(t, b)
	p.Send("RS+ $G work crew 1\r\n")
	p.Sync()
	r.liveness.connected(time.Millisecond)
	c, _ := dial(t, b, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	c.Sync()
	p.Want("RS+ $G work crew 1\r\n")
	// The peer reads, but says nothing.
	wiretest.Eventually(t, "the peer is avoided", func() bool {
		c.Send("PUB work 2\r\nhi\r\n")
		return r.avoid.any()
	})
	c.Send(strings.Repeat("PUB work 2\r\nhi\r\n", 50) + "PING\r\n")
	local := 0
	for line := c.Line(); line != "PONG"; line = c.Line() {
		local++
		c.Line()
	}
	if local < 50 {
		t.Errorf("%d messages came here", local)
	}
	// It has been asked once, and answers.
	for p.Line() != "PING" {
	}
	p.Send("PONG\r\n")
	wiretest.Eventually(t, "the peer is chosen again", func() bool { return !r.avoid.any() })
	wiretest.Eventually(t, "the alarm is off", func() bool { return !r.vigil.armed.Load() })
	// Where nobody else is a member, it is chosen all the same.
	r.avoid.set(PenaltySilent, true)
	p.Send("RS+ $G lone crew 1\r\nPING\r\n")
	for p.Line() != "PONG" {
	}
	c.Send("PUB lone 2\r\nhi\r\n")
	p.Want("RMSG $G lone | crew 2\r\nhi\r\n")
}

// TestVigil looks at a route at times that the test chooses.
func TestVigil(t *testing.T) {
	b := newBroker(t, Options{})
	p, r := dialRoute(t, b)
	p.Sync()
	wiretest.Eventually(t, "the batch is over", func() bool { return r.batches.in[0].Load() == 0 })
	v := &r.vigil
	for _, tt := range []struct {
		name string
		rtt  time.Duration
		late time.Duration // after the PING
		mute bool
	}{
		{"soon", time.Millisecond, vigilPatience - 1, false},
		{"near and late", time.Millisecond, vigilPatience, true},
		{"far", 300 * time.Millisecond, 600 * time.Millisecond, false},
		{"far and late", 300 * time.Millisecond, 650 * time.Millisecond, true},
		{"unknown", 0, 999 * time.Millisecond, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r.liveness.rtt = tt.rtt
			v.seen, v.asked = r.lastIn.Load(), time.Time{}
			r.avoid.set(PenaltySilent, false)
			now := time.Unix(0, v.seen).Add(vigilInterval)
			r.queued.Store(true)
			if v.look(now).IsZero() || !v.asked.Equal(now) || r.avoid.any() {
				t.Fatalf("asked %v, avoided %v", v.asked, r.avoid.any())
			}
			v.look(now.Add(tt.late))
			if r.avoid.any() != tt.mute {
				t.Errorf("avoided: %v", r.avoid.any())
			}
			v.seen-- // as if something had come
			if !v.look(now.Add(time.Hour)).IsZero() || r.avoid.any() {
				t.Errorf("it goes on, or avoids the peer: %v", r.avoid.any())
			}
		})
	}
}

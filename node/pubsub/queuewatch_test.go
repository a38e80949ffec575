package pubsub

import (
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// TestHangingPeerIsAvoided checks that a queue group avoids a peer while it does not answer.
func TestHangingPeerIsAvoided(t *testing.T) {
	b := newBroker(t, Options{})
	p, r := dialRoute(t, b)
	p.Send("RS+ $G work crew 1\r\n")
	p.Sync()
	r.liveness.EstimateRTT(time.Millisecond)
	c, _ := dial(t, b, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	c.Sync()
	p.Want("RS+ $G work crew 1\r\n")
	// The peer reads, but sends nothing.
	wiretest.Eventually(t, "the peer is avoided", func() bool {
		c.Send("PUB work 2\r\nhi\r\n")
		return r.penalties.isPenalized()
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
	// The peer answers the ping.
	for p.Line() != "PING" {
	}
	p.Send("PONG\r\n")
	wiretest.Eventually(t, "the peer is chosen again", func() bool { return !r.penalties.isPenalized() })
	wiretest.Eventually(t, "the alarm is off", func() bool { return !r.watch.armed.Load() })
	// A penalized peer is still chosen if it has the only member.
	r.penalties.set(PenaltySilent, true)
	p.Send("RS+ $G lone crew 1\r\nPING\r\n")
	for p.Line() != "PONG" {
	}
	c.Send("PUB lone 2\r\nhi\r\n")
	p.Want("RMSG $G lone | crew 2\r\nhi\r\n")
}

// TestQueueWatch runs the checks at chosen times.
func TestQueueWatch(t *testing.T) {
	b := newBroker(t, Options{})
	p, r := dialRoute(t, b)
	p.Sync()
	wiretest.Eventually(t, "the batch is over", func() bool { return r.batches.readers[0].Load() == 0 })
	w := &r.watch
	for _, tt := range []struct {
		name string
		rtt  time.Duration
		late time.Duration // after the PING
		mute bool
	}{
		{"soon", time.Millisecond, minWatchTimeout - 1, false},
		{"near and late", time.Millisecond, minWatchTimeout, true},
		{"far", 300 * time.Millisecond, 600 * time.Millisecond, false},
		{"far and late", 300 * time.Millisecond, 650 * time.Millisecond, true},
		{"unknown", 0, 999 * time.Millisecond, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r.liveness.Restore(0, time.Time{}, false, tt.rtt)
			w.seen, w.pingedAt = r.lastActive.Load(), time.Time{}
			r.penalties.set(PenaltySilent, false)
			now := time.Unix(0, w.seen).Add(watchInterval)
			r.queued.Store(true)
			if w.check(now).IsZero() || !w.pingedAt.Equal(now) || r.penalties.isPenalized() {
				t.Fatalf("asked %v, avoided %v", w.pingedAt, r.penalties.isPenalized())
			}
			w.check(now.Add(tt.late))
			if r.penalties.isPenalized() != tt.mute {
				t.Errorf("avoided: %v", r.penalties.isPenalized())
			}
			w.seen-- // simulates input
			if !w.check(now.Add(time.Hour)).IsZero() || r.penalties.isPenalized() {
				t.Errorf("it goes on, or avoids the peer: %v", r.penalties.isPenalized())
			}
		})
	}
}

// TestDrainPenalizesLateClient connects between the start of a drain and the refusal of new clients.
func TestDrainPenalizesLateClient(t *testing.T) {
	b := newBroker(t, Options{})
	b.SetDraining(true)
	_, c := dial(t, b, wiretest.ConnectQuiet)
	if !c.penalties.has(PenaltyLeaving) {
		t.Error("queue groups do not avoid the client")
	}
	b.SetDraining(false)
	if c.penalties.isPenalized() {
		t.Error("the penalty outlasts the drain")
	}
}

package mesh

import (
	"testing"
	"testing/synctest"
	"time"

	"shoal/node/pubsub"
	"shoal/node/transport/memnet"
)

func TestRoundTrip(t *testing.T) {
	for name, o := range map[string]ClusterOptions{"open": {}, "password": secretCluster(), "pool": {PoolSize: 3}} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New()
			a := startPeer(t, "a", o, nil, func(m *Mesh) { m.network = network })
			b := startPeer(t, "b", o, []*Mesh{a}, func(m *Mesh) { m.network = network })
			time.Sleep(time.Minute) // other pings pass, on the fake clock
			here, _ := a.broker.NewLocal(pubsub.LocalOptions{Account: pubsub.GlobalAccount})
			there, _ := b.broker.NewLocal(pubsub.LocalOptions{Account: pubsub.GlobalAccount})
			defer here.Close()
			defer there.Close()
			for range 3 {
				sid, _ := here.Subscribe(pubsub.LocalSubscription{Subject: "x", Handle: func(*pubsub.Message) {}})
				if !a.RoundTrip(t.Context(), pubsub.GlobalAccount, b.id) || !there.HasInterest("x") {
					t.Errorf("%s: the peer lacks the interest", name)
				}
				here.Withdraw(sid)
				if !a.RoundTrip(t.Context(), "", "") || there.HasInterest("x") {
					t.Errorf("%s: the peer still has the interest", name)
				}
				if n, _ := here.Publish(pubsub.Message{Subject: "x"}); n != 1 {
					t.Errorf("%s: the withdrawn subscription gets no messages", name)
				}
				here.Unsubscribe(sid)
			}
		})
	}
}

func TestRoundTripWaitsOnceForFrozenPeer(t *testing.T) {
	m := startPeer(t, "n", secretCluster(), nil)
	joinFake(t, m, "FROZEN", "null", "127.0.0.1:1")
	began := time.Now()
	for range 100 {
		if m.RoundTrip(t.Context(), "", "") || time.Since(began) > 20*time.Second {
			t.Fatal("the round trip succeeds, or waits each time")
		}
	}
}

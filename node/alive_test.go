package node

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

func TestAlive(t *testing.T) {
	n := startNode(t, Options{Cluster: ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	dial(t, n, "PING\r\n")
	wiretest.Eventually(t, "it is accepted", func() bool { return n.clients.Stats().Connections == 1 })
	alive := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return n.Alive(ctx)
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("a node that works: %v", err)
	}

	// The alarm goroutine is blocked, as it would be by a lock that is never released.
	release := make(chan struct{})
	n.engine.Alarms.Set(&transport.Alarm{Fire: func(time.Time) time.Time {
		<-release
		return time.Time{}
	}}, time.Now().Add(-time.Second))
	err := alive(50 * time.Millisecond)
	close(release)
	if err == nil {
		t.Error("a node with blocked alarms passes for alive")
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("a node that goes on: %v", err)
	}

	for _, a := range []*transport.Acceptor{&n.routeDoor} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		nc, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		later := time.Now().Add(time.Hour)
		wiretest.Eventually(t, "earlier greetings are over", func() bool { return n.checkAcceptors(later) == nil })
		a.Run(t.Context(), l, n.log, "test", func(accepted net.Conn) {
			if err := n.checkAcceptors(later); err == nil || !strings.Contains(err.Error(), "keeps all others waiting") {
				t.Errorf("a node that accepts nobody any more: %v", err)
			}
			if err := alive(wiretest.Timeout); err != nil {
				t.Errorf("a node that is just accepting somebody: %v", err)
			}
			accepted.Close()
			nc.Close()
			l.Close()
		})
	}

	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("a node that has stopped: %v", err)
	}
}

package node

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

func TestAlive(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Cluster: ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	dial(t, n, "PING\r\n")
	wiretest.Eventually(t, "the client is accepted", func() bool { return n.clients.Stats().Connections == 1 })
	alive := func(within time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return n.Alive(ctx)
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("running node: %v", err)
	}

	// The alarm goroutine is blocked, as it would be by a lock that is never released.
	release := make(chan struct{})
	n.broker.Engine.Alarms.Set(&transport.Alarm{Fire: func(time.Time) time.Time {
		<-release
		return time.Time{}
	}}, time.Now().Add(-time.Second))
	err := alive(50 * time.Millisecond)
	close(release)
	if err == nil {
		t.Error("a node with blocked alarms is reported alive")
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("unblocked node: %v", err)
	}

	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := alive(wiretest.Timeout); err != nil {
		t.Errorf("a node that has stopped: %v", err)
	}
}

// blockingLog blocks the goroutine that logs a new connection until release is closed.
type blockingLog struct{ release chan struct{} }

func (l blockingLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("connection created")) {
		<-l.release
	}
	return len(line), nil
}

func TestBlockedPortIsNotAlive(t *testing.T) {
	t.Parallel()
	for name, addr := range map[string]func(*Node) net.Addr{"clients": (*Node).Addr, "routes": (*Node).ClusterAddr} {
		t.Run(name, func(t *testing.T) {
			log := blockingLog{make(chan struct{})}
			defer close(log.release)
			n := startNode(t, Options{
				Logger:  slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})),
				Cluster: ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true},
			})
			began := time.Now()
			nc, err := net.Dial("tcp", addr(n).String())
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
			wiretest.Eventually(t, "the port counts as blocked", func() bool { return n.checkAcceptors(began.Add(time.Hour)) != nil })
			if err := n.checkAcceptors(began); err != nil {
				t.Errorf("a greeting that has just begun: %v", err)
			}
		})
	}
}

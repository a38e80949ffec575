package node

import (
	"cmp"
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startNode runs a node, with what tune changes of it, on a free loopback port until the test ends.
func startNode(t testing.TB, opts Options, tune ...func(*Node)) *Node {
	t.Helper()
	return startTuned(t, opts, tuning{}, tune...)
}

// startTuned is startNode with other internal settings.
func startTuned(t testing.TB, opts Options, settings tuning, tune ...func(*Node)) *Node {
	t.Helper()
	opts.Host, opts.Port = cmp.Or(opts.Host, "127.0.0.1"), RandomPort
	settings.noQueueWatch = true // its pings would disturb tests that expect exact bytes
	settings.firstPing, settings.loginLimiter = time.Hour, auth.NewLimiter()
	settings.firstRoutePing, settings.idleRoutePing = time.Hour, time.Hour
	n, err := newNode(opts, settings)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range tune {
		f(n)
	}
	if err := n.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wiretest.Timeout)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	return n
}

// dial connects, swallows INFO and sends what is given.
func dial(t testing.TB, n *Node, send string) *wiretest.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// setLameDuck changes times for which options take only longer ones.
func setLameDuck(n *Node, duration, grace time.Duration) {
	o := *n.options()
	o.LameDuckDuration, o.LameDuckGrace = duration, grace
	n.opts.Store(&o)
}

// usualFanOut is the default of tuning.wideFanOut.
const usualFanOut = 2048

// connections describes the clients of a node, the oldest first.
func connections(n *Node, state ConnectionState) []Connection {
	all, _ := n.Connections(ConnectionQuery{State: state})
	return all
}

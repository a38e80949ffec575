package node

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

// TestWrongPort uses client and leaf node ports as cluster addresses. The node must explain the mistake once.
func TestWrongPort(t *testing.T) {
	t.Parallel()
	lone := startNode(t, Options{}).Addr().String()
	member := startPeer(t, "member", ClusterOptions{Name: "C"}, nil).Addr().String()
	leaf := serveInfo(t, `"ip":"127.0.0.1:7422","client_id":7,"cluster":"x"`)
	for _, tt := range []struct{ name, addr, want string }{
		{"single server", lone, "it is a port for clients, and that server has no cluster port"},
		{"cluster member", member, "it is a port for clients, use the cluster port"},
		{"leaf port", leaf, "it is a port for leaf nodes, use the cluster port"},
	} {
		for _, cluster := range []ClusterOptions{
			{Join: []string{tt.addr}, GossipProfile: membership.Local},
			{Routes: []*url.URL{{Scheme: "nats", Host: tt.addr}}, NoGossip: true},
		} {
			t.Run(fmt.Sprintf("%s, gossip %v", tt.name, !cluster.NoGossip), func(t *testing.T) {
				t.Parallel()
				cluster.Host, cluster.Port = "127.0.0.1", RandomPort
				var log wiretest.Log
				n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: cluster})
				if cluster.NoGossip {
					wiretest.Eventually(t, "the node has retried several times", func() bool { return n.Peers()[0].Attempts > 4 })
				}
				wiretest.Eventually(t, "the log explains the failure", func() bool { return strings.Contains(log.String(), tt.want) })
				text := log.String()
				if strings.Count(text, "Cannot join") > 1 || strings.Contains(text, "attempts=2") || len(n.Routes()) > 0 {
					t.Errorf("%s has routes %v, and the log\n%s", tt.addr, n.Routes(), text)
				}
			})
		}
	}
}

// serveInfo runs a fake server whose INFO has an ID and the given fields, and returns its address.
func serveInfo(t *testing.T, fields string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				fmt.Fprintf(nc, "INFO {\"server_id\":\"N\",%s}\r\n", fields)
				io.Copy(io.Discard, nc)
				nc.Close()
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		wg.Wait()
	})
	return l.Addr().String()
}

// TestHTTPOnClientPort checks that an HTTP request is refused, and that the log points to the dashboard.
func TestHTTPOnClientPort(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	n.SetDashboard("http://localhost:8222/")
	requests := []string{"GET / HTTP/1.1\r\nHost: localhost:4222\r\n\r\n", "POST /a HTTP/1.1\r\n\r\n", "OPTIONS * HTTP/1.1\r\n\r\n"}
	for _, request := range requests {
		dial(t, n, request).WantEnd("-ERR 'Unknown Protocol Operation'\r\n")
	}
	wiretest.Eventually(t, "the log has the dashboard URL", func() bool {
		return strings.Count(log.String(), "the dashboard is at http://localhost:8222/") == len(requests)
	})
}

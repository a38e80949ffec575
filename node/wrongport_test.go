package node

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

// TestWrongPort names ports to a node, as those of other servers, at which clients and leaf nodes are served.
func TestWrongPort(t *testing.T) {
	lone := startNode(t, Options{}).Addr().String()
	member := startPeer(t, "member", ClusterOptions{Name: "C"}, nil).Addr().String()
	leaf := serveInfo(t, `"ip":"127.0.0.1:7422","client_id":7,"cluster":"x"`)
	for _, tt := range []struct{ addr, want string }{
		{lone, "it is a port for clients, and that server has no cluster port"},
		{member, "it is a port for clients, take the cluster port"},
		{leaf, "it is a port for leaf nodes, take the cluster port"},
	} {
		for _, cluster := range []ClusterOptions{
			{Join: []string{tt.addr}, GossipProfile: membership.Local},
			{Routes: []*url.URL{{Scheme: "nats", Host: tt.addr}}, NoGossip: true},
		} {
			cluster.Host, cluster.Port = "127.0.0.1", RandomPort
			var log wiretest.Log
			n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: cluster})
			if cluster.NoGossip {
				wiretest.Eventually(t, "it has tried several times", func() bool { return n.Peers()[0].Attempts > 4 })
			}
			wiretest.Eventually(t, "it says why it cannot join", func() bool { return strings.Contains(log.String(), tt.want) })
			text := log.String()
			if strings.Count(text, "Cannot join") > 1 || strings.Contains(text, "attempts=2") || len(n.Routes()) > 0 {
				t.Errorf("%s has routes %v, and the log\n%s", tt.addr, n.Routes(), text)
			}
		}
	}
}

// serveInfo listens as a server whose INFO has those fields besides its ID, and returns the address.
func serveInfo(t *testing.T, fields string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			fmt.Fprintf(nc, "INFO {\"server_id\":\"N\",%s}\r\n", fields)
			io.Copy(io.Discard, nc)
			nc.Close()
		}
	}()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return l.Addr().String()
}

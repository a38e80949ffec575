package mesh

import (
	"context"
	"fmt"
	"net/url"
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// startMesh runs nodes that know only the first one of them, and waits until they are a full mesh.
func startMesh(t testing.TB, n int, tune ...func(*Mesh)) []*Mesh {
	t.Helper()
	var nodes []*Mesh
	for i := range n {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{}, nodes[:min(i, 1)], tune...))
	}
	waitForMesh(t, nodes)
	return nodes
}

// startPeer runs a node that is configured with the others as routes.
func startPeer(t testing.TB, name string, cluster ClusterOptions, others []*Mesh, tune ...func(*Mesh)) *Mesh {
	t.Helper()
	cluster.Host, cluster.Port = "127.0.0.1", transport.RandomPort
	cluster.NoGossip = cluster.NoGossip || cluster.GossipProfile == 0 && len(cluster.Join) == 0
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{ServerName: name, Cluster: cluster}, tune...)
}

func routeURL(n *Mesh) *url.URL {
	return &url.URL{Scheme: "nats", Host: n.Addr().String()}
}

// waitForMesh waits until every node has a synchronised route to every other.
func waitForMesh(t testing.TB, nodes []*Mesh) {
	t.Helper()
	for _, n := range nodes {
		wiretest.Eventually(t, fmt.Sprintf("%s has %d routes", n.host.Name(), len(nodes)-1), func() bool {
			routes := n.Routes(false)
			for _, r := range routes {
				if !r.Synchronized {
					return false
				}
			}
			return len(routes) == len(nodes)-1
		})
	}
}

// waitForInterest waits until a node knows of that many subscriptions of its peers.
func waitForInterest(t testing.TB, n *Mesh, subscriptions int) {
	t.Helper()
	wiretest.Eventually(t, fmt.Sprintf("%s knows %d subscriptions", n.host.Name(), subscriptions), func() bool {
		sum := 0
		for _, r := range n.Routes(false) {
			sum += r.Subscriptions
		}
		return sum == subscriptions
	})
}

// subscribeEverywhere returns a subscriber to "all" on every node.
func subscribeEverywhere(t testing.TB, nodes []*Mesh) (subs []*wiretest.Conn) {
	t.Helper()
	for _, n := range nodes {
		s := dial(t, n, wiretest.ConnectQuiet+"SUB all 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	return subs
}

// wantEverybodyReached publishes on every node, once all know of those subscribers, and wants each to
// get each message.
func wantEverybodyReached(t testing.TB, nodes []*Mesh, subs []*wiretest.Conn) {
	t.Helper()
	for _, n := range nodes {
		waitForInterest(t, n, len(nodes)-1)
	}
	for _, n := range nodes {
		p := dial(t, n, wiretest.ConnectQuiet+"PUB all 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("all", "1", "hi"))
		}
	}
}

// aRoute is what a server that is no shoal node sends when it dials, with its ID and cluster.
func aRoute(id string) string {
	return fmt.Sprintf(`CONNECT {"echo":true,"headers":true,"name":"%[1]s","cluster":"C","lnoc":true,"ln":true}`+"\r\n"+
		`INFO {"server_id":"%[1]s","server_name":"%[1]s","version":"2.15.2","proto":3,"host":"127.0.0.1","port":1,`+
		`"headers":true,"cluster":"C","lnoc":true,"ln":true,"connect_urls":["10.0.0.1:4222"]}`+"\r\n", id)
}

// startLone runs a node of cluster C without peers.
func startLone(t testing.TB, tune ...func(*Mesh)) *Mesh {
	return startPeer(t, "n", ClusterOptions{Name: "C"}, nil, tune...)
}

// dialRoute connects to the port for routes, swallows INFO and sends what is given.
func dialRoute(t testing.TB, n *Mesh, send string) *wiretest.Conn {
	t.Helper()
	nc, err := n.network.DialContext(context.Background(), "tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// joinRoute makes a route as a server that is no shoal node does, up to where both are registered,
// and wants the node to announce the lines given.
func joinRoute(t testing.TB, n *Mesh, id string, interest ...string) *wiretest.Conn {
	t.Helper()
	p := dialRoute(t, n, aRoute(id))
	p.Want("PING\r\n")
	p.Send("PONG\r\n")
	got := make(map[string]bool)
	for range interest {
		got[p.Line()] = true
	}
	for _, line := range interest {
		if !got[line] {
			t.Fatalf("announced %v, want %q", got, line)
		}
	}
	p.Sync()
	return p
}

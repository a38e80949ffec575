package mesh

import (
	"context"
	"fmt"
	"net/url"
	"testing"

	"shoal/membership"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// startMesh starts servers with a route to the first, and waits for the full mesh.
func startMesh(t testing.TB, n int, tune ...func(*Mesh)) []*Mesh {
	t.Helper()
	var nodes []*Mesh
	for i := range n {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{}, nodes[:min(i, 1)], tune...))
	}
	waitForMesh(t, nodes)
	return nodes
}

// startPeer starts a server with routes to the others.
func startPeer(t testing.TB, name string, cluster ClusterOptions, others []*Mesh, tune ...func(*Mesh)) *Mesh {
	t.Helper()
	cluster.Host, cluster.Port = "127.0.0.1", transport.RandomPort
	cluster.NoGossip = cluster.NoGossip || cluster.GossipProfile == 0 && len(cluster.Join) == 0
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{ServerName: name, Cluster: cluster}, tune...)
}

func routeURL(m *Mesh) *url.URL {
	return &url.URL{Scheme: "nats", Host: m.Addr().String()}
}

// waitForMesh waits until every node has a synchronized route to every other.
func waitForMesh(t testing.TB, nodes []*Mesh) {
	t.Helper()
	for _, m := range nodes {
		wiretest.Eventually(t, fmt.Sprintf("%s has %d routes", m.host.Name(), len(nodes)-1), func() bool {
			routes := m.Routes(false)
			for _, r := range routes {
				if !r.Synchronized {
					return false
				}
			}
			return len(routes) == len(nodes)-1
		})
	}
}

// waitForInterest waits until the peers of a server have that many subscriptions in total.
func waitForInterest(t testing.TB, m *Mesh, subscriptions int) {
	t.Helper()
	wiretest.Eventually(t, fmt.Sprintf("%s knows %d subscriptions", m.host.Name(), subscriptions), func() bool {
		sum := 0
		for _, r := range m.Routes(false) {
			sum += r.Subscriptions
		}
		return sum == subscriptions
	})
}

// subscribeEverywhere returns a subscriber to "all" on every node.
func subscribeEverywhere(t testing.TB, nodes []*Mesh) (subs []*wiretest.Conn) {
	t.Helper()
	for _, m := range nodes {
		s := dial(t, m, wiretest.ConnectQuiet+"SUB all 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	return subs
}

// wantFullDelivery waits for the interest of subs, publishes on every server, and checks that each subscriber
// gets each message.
func wantFullDelivery(t testing.TB, nodes []*Mesh, subs []*wiretest.Conn) {
	t.Helper()
	for _, m := range nodes {
		waitForInterest(t, m, len(nodes)-1)
	}
	for _, m := range nodes {
		p := dial(t, m, wiretest.ConnectQuiet+"PUB all 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("all", "1", "hi"))
		}
	}
}

// startLone runs a node of cluster C without peers.
func startLone(t testing.TB, tune ...func(*Mesh)) *Mesh {
	return startPeer(t, "n", ClusterOptions{Name: "C"}, nil, tune...)
}

// dialRoute connects to the cluster port, skips INFO and sends the given bytes.
func dialRoute(t testing.TB, m *Mesh, send string) *wiretest.Conn {
	t.Helper()
	nc, err := m.network.DialContext(context.Background(), "tcp", m.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// joinRoute registers a route as a nats-server, and expects the given interest lines.
func joinRoute(t testing.TB, m *Mesh, id string, interest ...string) *wiretest.Conn {
	t.Helper()
	return dialRoute(t, m, wiretest.RouteHandshake(id)).FinishRoute(interest...)
}

// secretCluster returns the options of a cluster with a password.
func secretCluster() ClusterOptions {
	return ClusterOptions{Name: "C", User: "u", Password: "opensesame"}
}

// withSecret returns the URL of a node with user and password.
func withSecret(m *Mesh) *url.URL {
	u := routeURL(m)
	u.User = url.UserPassword("u", "opensesame")
	return u
}

// waitForMembers waits until all nodes gossip with each other.
func waitForMembers(t *testing.T, nodes []*Mesh) {
	t.Helper()
	for _, m := range nodes {
		wiretest.Eventually(t, "all are members", func() bool {
			alive := 0
			for _, member := range m.members.list() {
				if member.Liveness == membership.Alive {
					alive++
				}
			}
			return alive == len(nodes)
		})
	}
}

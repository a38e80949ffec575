package node

import (
	"fmt"
	"net"
	"net/url"
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

// startMesh starts n nodes with the first as their seed, and waits for a full mesh.
func startMesh(t testing.TB, n int, tune ...func(*Node)) []*Node {
	t.Helper()
	var nodes []*Node
	for i := range n {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{}, nodes[:min(i, 1)], tune...))
	}
	waitForMesh(t, nodes)
	return nodes
}

// startPeer starts a cluster node with routes to others.
func startPeer(t testing.TB, name string, cluster ClusterOptions, others []*Node, tune ...func(*Node)) *Node {
	t.Helper()
	cluster.Host, cluster.Port = "127.0.0.1", RandomPort
	cluster.NoGossip = cluster.NoGossip || cluster.GossipProfile == 0 && len(cluster.Join) == 0
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{ServerName: name, Cluster: cluster}, tune...)
}

// startLone runs a node of cluster C without peers.
func startLone(t testing.TB, tune ...func(*Node)) *Node {
	return startPeer(t, "n", ClusterOptions{Name: "C"}, nil, tune...)
}

// startMembers starts n gossiping nodes with the first as their seed, and waits for a full mesh.
func startMembers(t testing.TB, n int) []*Node {
	t.Helper()
	var nodes []*Node
	for i := range n {
		nodes = append(nodes, startMember(t, fmt.Sprintf("n%d", i), nodes[:min(i, 1)]...))
	}
	waitForMesh(t, nodes)
	return nodes
}

func startMember(t testing.TB, name string, seeds ...*Node) *Node {
	t.Helper()
	cluster := ClusterOptions{GossipProfile: membership.Local}
	for _, s := range seeds {
		cluster.Join = append(cluster.Join, s.ClusterAddr().String())
	}
	return startPeer(t, name, cluster, nil)
}

// secretCluster returns the options of a cluster with a password.
func secretCluster() ClusterOptions {
	return ClusterOptions{Name: "C", User: "u", Password: "opensesame"}
}

func routeURL(n *Node) *url.URL {
	return &url.URL{Scheme: "nats", Host: n.ClusterAddr().String()}
}

func mustURL(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// waitForMesh waits until every node has a synchronised route to every other.
func waitForMesh(t testing.TB, nodes []*Node) {
	t.Helper()
	for _, n := range nodes {
		wiretest.Eventually(t, fmt.Sprintf("%s has %d routes", n.Name(), len(nodes)-1), func() bool {
			routes := n.Routes()
			for _, r := range routes {
				if !r.Synchronized {
					return false
				}
			}
			return len(routes) == len(nodes)-1
		})
	}
}

// waitForMembers waits until all nodes gossip with each other.
func waitForMembers(t *testing.T, nodes []*Node) {
	t.Helper()
	for _, n := range nodes {
		wiretest.Eventually(t, "all are members", func() bool {
			alive := 0
			for _, m := range n.Members() {
				if m.Liveness == membership.Alive {
					alive++
				}
			}
			return alive == len(nodes)
		})
	}
}

// waitForInterest waits until a node knows exactly the given number of remote subscriptions.
func waitForInterest(t testing.TB, n *Node, subscriptions int) {
	t.Helper()
	wiretest.Eventually(t, fmt.Sprintf("%s knows %d subscriptions", n.Name(), subscriptions), func() bool {
		sum := 0
		for _, r := range n.Routes() {
			sum += r.Subscriptions
		}
		return sum == subscriptions
	})
}

// dialRoute connects to the cluster port, reads INFO and writes send.
func dialRoute(t testing.TB, n *Node, send string) *wiretest.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", n.ClusterAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// joinRoute completes a route handshake as a nats-server, and checks that the node announces the given
// interest.
func joinRoute(t testing.TB, n *Node, id string, interest ...string) *wiretest.Conn {
	t.Helper()
	return dialRoute(t, n, wiretest.RouteHandshake(id)).FinishRoute(interest...)
}

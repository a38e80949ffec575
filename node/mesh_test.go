package node

import (
	"errors"
	"fmt"
	"net/url"
	"runtime"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/wire/wiretest"
)

// startMesh runs nodes that know only the first one of them, and waits until they are a full mesh.
func startMesh(t testing.TB, n int, tune ...func(*Node)) []*Node {
	t.Helper()
	var nodes []*Node
	for i := range n {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{}, nodes[:min(i, 1)], tune...))
	}
	waitForMesh(t, nodes)
	return nodes
}

// startPeer runs a node that is configured with the others as routes.
func startPeer(t testing.TB, name string, cluster ClusterOptions, others []*Node, tune ...func(*Node)) *Node {
	t.Helper()
	cluster.Host, cluster.Port = "127.0.0.1", RandomPort
	cluster.NoGossip = cluster.NoGossip || cluster.GossipProfile == 0 && len(cluster.Join) == 0
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{ServerName: name, Cluster: cluster}, tune...)
}

func routeURL(n *Node) *url.URL {
	return &url.URL{Scheme: "nats", Host: n.ClusterAddr().String()}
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

// waitForInterest waits until a node knows of that many subscriptions of its peers.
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

// subscribeEverywhere returns a subscriber to "all" on every node.
func subscribeEverywhere(t testing.TB, nodes []*Node) (subs []*wiretest.Conn) {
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
func wantEverybodyReached(t testing.TB, nodes []*Node, subs []*wiretest.Conn) {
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

func TestMeshFromOneSeed(t *testing.T) {
	nodes := startMesh(t, 5)
	var subs []*wiretest.Conn
	for _, n := range nodes {
		p := dial(t, n, wiretest.ConnectQuiet+"SUB greet.* 7\r\n")
		p.Sync()
		subs = append(subs, p)
	}
	for _, n := range nodes {
		waitForInterest(t, n, len(nodes)-1)
	}
	for _, n := range nodes {
		p := dial(t, n, wiretest.ConnectQuiet+"PUB greet.all 5\r\nhello\r\nPUB greet.all back 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("greet.all", "7", "hello") + "MSG greet.all 7 back 2\r\nhi\r\n")
		}
	}
	for _, s := range subs {
		s.Sync()
	}
}

// TestQueueGroupAcrossMesh checks that of all members, wherever they are, one gets each message.
func TestQueueGroupAcrossMesh(t *testing.T) {
	nodes := startMesh(t, 3)
	var members []*wiretest.Conn
	for _, n := range nodes {
		p := dial(t, n, wiretest.ConnectQuiet+"SUB work crew 1\r\nSUB work 2\r\n")
		p.Sync()
		members = append(members, p)
	}
	for _, n := range nodes {
		waitForInterest(t, n, 4)
	}
	const count = 300
	p := dial(t, nodes[0], wiretest.ConnectQuiet)
	for i := range count {
		p.Send(fmt.Sprintf("PUB work back 3\r\n%03d\r\n", i))
	}
	p.Sync()
	total := 0
	for i, m := range members {
		plain, queued := 0, 0
		m.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		for plain < count {
			line := m.Line()
			m.Line()
			switch line {
			case "MSG work 1 back 3":
				queued++
			case "MSG work 2 back 3":
				plain++
			default:
				t.Fatalf("got %q", line)
			}
		}
		m.Send("PING\r\n")
		for line := m.Line(); line != "PONG"; line = m.Line() {
			if line != "MSG work 1 back 3" {
				t.Fatalf("got %q", line)
			}
			m.Line()
			queued++
		}
		if queued < count/10 {
			t.Errorf("member %d got %d of %d messages", i, queued, count)
		}
		total += queued
	}
	if total != count {
		t.Errorf("members got %d messages in all, want %d", total, count)
	}
}

// TestNewsOfServers checks what clients are told when servers come and go.
func TestNewsOfServers(t *testing.T) {
	a := startPeer(t, "a", ClusterOptions{}, nil)
	p := dial(t, a, `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\n")
	p.Want("PONG\r\n")
	p.Line()
	b := startPeer(t, "b", ClusterOptions{}, []*Node{a})
	p.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 2 && urls[1] == b.Addr().String() })
	if err := b.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 1 && urls[0] == a.Addr().String() })
}

// startMembers runs nodes that find each other by gossip, of which they know the first one.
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

func mustURL(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// mutual returns the options of a cluster whose nodes have that certificate.
func (p *pki) mutual(c certtest.Certificate, tune func(*certs.Files)) *TLSOptions {
	p.t.Helper()
	f := certs.Files{CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: p.authority.CAFile}
	if tune != nil {
		tune(&f)
	}
	s, err := certs.LoadMutual(f)
	if err != nil {
		p.t.Fatal(err)
	}
	return NewTLSOptions(s)
}

func TestDuplicateNameStopsTheNewcomer(t *testing.T) {
	for _, cluster := range []ClusterOptions{{}, secretCluster()} {
		cluster.GossipProfile = membership.Local
		a := startPeer(t, "same", cluster, nil)
		// Who is older is told by milliseconds.
		for began := time.Now().UnixMilli(); time.Now().UnixMilli() == began; {
			runtime.Gosched()
		}
		cluster.Host, cluster.Port, cluster.Join = "127.0.0.1", RandomPort, []string{a.ClusterAddr().String()}
		b, err := New(Options{Host: "127.0.0.1", Port: RandomPort, ServerName: "same", Cluster: cluster})
		if err != nil {
			t.Fatal(err)
		}
		var duplicate *DuplicateNameError
		if err := b.Start(t.Context()); !errors.As(err, &duplicate) || duplicate.Other != a.ClusterAddr().String() {
			t.Errorf("the newcomer: %v", err)
		}
		if a.Err() != nil {
			t.Errorf("the older one: %v", a.Err())
		}
	}
}

// secretCluster is what nodes of a cluster with a password are configured with.
func secretCluster() ClusterOptions {
	return ClusterOptions{Name: "C", User: "u", Password: "opensesame"}
}

func TestStatusOfPeer(t *testing.T) {
	nodes := startMesh(t, 2)
	if s, err := nodes[0].StatusOf(t.Context(), nodes[1].ID()); err != nil || s.Settings["limits"]["max_payload"] != "1048576" {
		t.Errorf("status %+v, %v", s, err)
	}
}

func TestClusterLoginsDoNotDelayClients(t *testing.T) {
	n := startPeer(t, "n", secretCluster(), nil)
	var guessers []*wiretest.Conn
	for range 40 {
		guessers = append(guessers, dialRoute(t, n, `CONNECT {"user":"u","pass":"guess","cluster":"C"}`+"\r\n"))
	}
	for _, p := range guessers {
		p.Conn.Close()
	}
	dialRoute(t, n, `CONNECT {"cluster":"C"}`+"\r\n").WantEnd("-ERR 'Authorization Violation'\r\n")
	if n.tuning.loginLimiter.RecordFailure("127.0.0.1", time.Now()) > 0 {
		t.Error("clients from that address are delayed")
	}
}

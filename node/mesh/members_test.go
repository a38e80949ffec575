package mesh

import (
	"fmt"
	"log/slog"
	"net/url"
	"runtime"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// startMembers starts servers that gossip, with the first as their seed.
func startMembers(t testing.TB, n int) []*Mesh {
	t.Helper()
	var nodes []*Mesh
	for i := range n {
		nodes = append(nodes, startMember(t, fmt.Sprintf("n%d", i), nodes[:min(i, 1)]...))
	}
	waitForMesh(t, nodes)
	return nodes
}

func startMember(t testing.TB, name string, seeds ...*Mesh) *Mesh {
	t.Helper()
	cluster := ClusterOptions{GossipProfile: membership.Local}
	for _, s := range seeds {
		cluster.Join = append(cluster.Join, s.Addr().String())
	}
	return startPeer(t, name, cluster, nil)
}

func TestMeshByGossip(t *testing.T) {
	t.Parallel()
	nodes := startMembers(t, 4)
	wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
	for _, m := range nodes {
		wiretest.Eventually(t, "all members are known as alive and active", func() bool {
			alive := 0
			for _, member := range m.members.list() {
				if member.Liveness == membership.Alive && member.State == membership.Active {
					alive++
				}
			}
			return alive == len(nodes)
		})
	}
	gone := nodes[3]
	if err := shutdown(gone); err != nil {
		t.Fatal(err)
	}
	waitForMesh(t, nodes[:3])
	for _, m := range nodes[:3] {
		wiretest.Eventually(t, "the member has left", func() bool {
			for _, member := range m.members.list() {
				if member.ID == gone.id {
					return member.Liveness == membership.Left
				}
			}
			return true
		})
	}
}

// TestRouteSaysGoodbye stops a server whose gossip goodbye is lost. The peers get the goodbye over their
// routes, and never mark it as suspect or failed.
func TestRouteSaysGoodbye(t *testing.T) {
	nodes := startMembers(t, 3)
	waitForMembers(t, nodes)
	waitForMesh(t, nodes) // the goodbye travels over the routes
	gone := nodes[2]
	if err := gone.members.cluster.Load().Close(); err != nil {
		t.Fatal(err)
	}
	gone.Withdraw(true)
	for _, m := range nodes[:2] {
		wiretest.Eventually(t, "the peer knows", func() bool {
			routes := m.routes.to(gone.id)
			return len(routes) == 0 || routes[0].leaving.Load()
		})
	}
	if err := shutdown(gone); err != nil {
		t.Fatal(err)
	}
	for _, m := range nodes[:2] {
		wiretest.Eventually(t, "the member has left", func() bool {
			member, ok := m.members.cluster.Load().Member(gone.id)
			if !ok || member.Liveness == membership.Suspect || member.Liveness == membership.Failed {
				t.Fatalf("%s takes it for %v (known %v)", m.host.Name(), member.Liveness, ok)
			}
			return member.Liveness == membership.Left
		})
	}
}

// TestFirstMessageAfterJoin checks that a node that joins by gossip waits for the interest of all.
func TestFirstMessageAfterJoin(t *testing.T) {
	nodes := startMembers(t, 3)
	var subs []*wiretest.Conn
	for _, m := range nodes {
		s := dial(t, m, wiretest.ConnectQuiet+"SUB first 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	for i := range 5 {
		m := startMember(t, fmt.Sprintf("late%d", i), nodes[i%3])
		p := dial(t, m, wiretest.ConnectQuiet+"PUB first 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("first", "1", "hi"))
		}
	}
}

// TestRefusedServersInTheLog checks that repeated refusals for a duplicate server name or another cluster
// name do not flood the log.
func TestRefusedServersInTheLog(t *testing.T) {
	t.Parallel()
	var log, otherLog wiretest.Log
	logged := func(l *wiretest.Log) *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }
	cluster := ClusterOptions{Host: "127.0.0.1", Port: transport.RandomPort, Name: "C", GossipProfile: membership.Local}
	a := startNode(t, Options{ServerName: "same", Cluster: cluster, Logger: logged(&log)})
	for began := time.Now().UnixMilli(); time.Now().UnixMilli() == began; {
		runtime.Gosched()
	}
	cluster.Join = []string{a.Addr().String()}
	newcomers := 0
	wiretest.Eventually(t, "the older server logs the duplicate", func() bool {
		if start(t, newMesh(t, Options{ServerName: "same", Cluster: cluster})) == nil {
			t.Fatal("there are two servers with one name")
		}
		newcomers++
		return strings.Contains(log.String(), "the name of this one")
	})
	if got := log.String(); strings.Count(got, "the name of this one") > newcomers {
		t.Errorf("%d newcomers:\n%s", newcomers, got)
	}
	cluster.Join, cluster.Name, cluster.NoGossip, cluster.Routes = nil, "D", true, []*url.URL{routeURL(a)}
	other := startNode(t, Options{ServerName: "other", Cluster: cluster, Logger: logged(&otherLog)})
	const attempts = 5
	wiretest.Eventually(t, "it has tried some times", func() bool { return other.Targets()[0].Attempts >= attempts })
	if got := otherLog.String(); !strings.Contains(got, "level=ERROR") || strings.Count(got, "level=ERROR") >= attempts {
		t.Errorf("after some attempts to join another cluster:\n%s", got)
	}
}

// TestNodesWithRoutesGossip checks that servers also gossip if they have only --routes.
func TestNodesWithRoutesGossip(t *testing.T) {
	t.Parallel()
	var nodes []*Mesh
	for i := range 3 {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{GossipProfile: membership.Local}, nodes[:min(i, 1)]))
	}
	waitForMesh(t, nodes)
	waitForMembers(t, nodes)
}

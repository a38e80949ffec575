package node

import (
	"fmt"
	"testing"

	"shoal/wire/wiretest"
)

// TestAccountsAcrossMesh places the exporter and the importer on every pair of nodes. A third account must
// receive nothing.
func TestAccountsAcrossMesh(t *testing.T) {
	t.Parallel()
	var nodes []*Node
	for i := range 3 {
		nodes = append(nodes, startTenantPeer(t, fmt.Sprintf("n%d", i), nodes))
	}
	waitForMesh(t, nodes)
	for i, exporter := range nodes {
		for k, importer := range nodes {
			t.Run(fmt.Sprintf("from %d to %d", i, k), func(t *testing.T) {
				service := dial(t, exporter, connectAs("A")+"SUB help q 1\r\n")
				service.Sync()
				other := dial(t, importer, connectAs("C")+"SUB > 1\r\n")
				other.Sync()
				client := dial(t, importer, connectAs("B")+"SUB inbox.* 9\r\nSUB from.a.> 8\r\n")
				client.Sync()
				wiretest.Eventually(t, "the interest has propagated", func() bool {
					return hasInterest(exporter, "A", "news.x") && hasInterest(importer, "A", "help")
				})
				for n := range 3 {
					service.Send("PUB news.x 2\r\nhi\r\n")
					client.Want(wiretest.Msg("from.a.news.x", "8", "hi"))
					client.Send(fmt.Sprintf("PUB a.help inbox.%d 2\r\nhi\r\n", n))
					reply := readRequest(service, "help", "1", "hi")
					service.Send("PUB " + reply + " 2\r\nok\r\n")
					client.Want(wiretest.Msg(fmt.Sprintf("inbox.%d", n), "9", "ok"))
				}
				other.Sync()
				for _, p := range []*wiretest.Conn{service, client, other} {
					p.Conn.Close()
				}
				wiretest.Eventually(t, "the interest is withdrawn", func() bool { return !hasInterest(exporter, "A", "news.x") && !hasInterest(importer, "A", "help") })
			})
		}
	}
}

// TestResponsesReachOtherNodes subscribes to the reply subject on other nodes than the requester's, as a
// client does after it reconnects.
func TestResponsesReachOtherNodes(t *testing.T) {
	t.Parallel()
	var nodes []*Node
	for i := range 3 {
		nodes = append(nodes, startTenantPeer(t, fmt.Sprintf("n%d", i), nodes))
	}
	waitForMesh(t, nodes)
	service := dial(t, nodes[0], connectAs("A")+"SUB list.* 1\r\n")
	service.Sync()
	client := dial(t, nodes[1], connectAs("B"))
	client.Sync()
	wiretest.Eventually(t, "the service is known", func() bool { return hasInterest(nodes[1], "A", "list.x") })
	known := func(subject string) {
		t.Helper()
		wiretest.Eventually(t, subject+" is known", func() bool { return hasInterest(nodes[1], "B", subject) })
	}
	ask := func(inbox string) (reply string) {
		t.Helper()
		client.Send("PUB list.x " + inbox + " 2\r\nhi\r\n")
		return readRequest(service, "list.x", "1", "hi")
	}

	for i, n := range nodes {
		s := dial(t, n, connectAs("B")+fmt.Sprintf("SUB alone.%d 7\r\n", i))
		s.Sync()
		known(fmt.Sprintf("alone.%d", i))
		reply := ask(fmt.Sprintf("alone.%d", i))
		for range 3 {
			service.Send("PUB " + reply + " 2\r\nok\r\n")
			s.Want(wiretest.Msg(fmt.Sprintf("alone.%d", i), "7", "ok"))
		}
		s.Conn.Close()
	}

	// A local subscriber does not keep the response from remote subscribers and queue groups.
	var all []*wiretest.Conn
	for i, n := range nodes {
		s := dial(t, n, connectAs("B")+fmt.Sprintf("SUB all 7\r\nSUB node.%d 8\r\n", i))
		s.Sync()
		known(fmt.Sprintf("node.%d", i))
		all = append(all, s)
	}
	member := dial(t, nodes[2], connectAs("B")+"SUB all q 9\r\nSUB member 8\r\n")
	member.Sync()
	known("member")
	reply := ask("all")
	for range 3 {
		service.Send("PUB " + reply + " 2\r\nok\r\n")
		for _, s := range all {
			s.Want(wiretest.Msg("all", "7", "ok"))
		}
		member.Want(wiretest.Msg("all", "9", "ok"))
	}
	// An ordinary message from a peer is not forwarded again.
	all[0].Send("PUB all 2\r\nho\r\n")
	for _, s := range all {
		s.Want(wiretest.Msg("all", "7", "ho"))
	}
	for _, s := range append(all, member, service) {
		if s == member {
			s.Want(wiretest.Msg("all", "9", "ho"))
		}
		s.Sync()
	}
}

func startTenantPeer(t *testing.T, name string, others []*Node) *Node {
	cluster := ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true}
	for _, other := range others {
		cluster.Routes = append(cluster.Routes, routeURL(other))
	}
	return startNode(t, Options{
		ServerName:    name,
		Authenticator: accountPerUser{},
		Accounts:      tenants(),
		Cluster:       cluster,
	})
}

package mesh

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// What somebody can do who reaches the cluster port, but has no secret of the cluster.

// TestRelay has gossip lead a node to somebody who passes everything on to the server that it looks for. That must
// not become the route between the two.
func TestRelay(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.GossipProfile = membership.Local
	a, b := startPeer(t, "a", cluster, nil), startPeer(t, "b", cluster, nil)
	for _, n := range [][2]*Mesh{{a, b}, {b, a}} { // one of the two is the judge
		between := newTap(t, n[1].Addr().String())
		n[0].targets.propose(time.Now(), n[1].id, between.addr, time.Now())
		wiretest.Eventually(t, "the attempt has failed", func() bool {
			for _, p := range n[0].Targets() {
				if p.Addr == between.addr && p.Attempts > 0 {
					return true
				}
			}
			return false
		})
		if said := between.String(); !strings.Contains(said, "shoal_dialled") || strings.Contains(said, `"proof"`) {
			t.Errorf("the relay has heard %q", said)
		}
		if len(a.Routes(false))+len(b.Routes(false)) > 0 {
			t.Error("there is a route by the relay")
		}
	}
	a.targets.propose(time.Now(), b.id, b.Addr().String(), time.Now())
	waitForMesh(t, []*Mesh{a, b})
}

// TestStrangerNamesNothing has a node be led to somebody whose cluster has another name, which counts more.
func TestStrangerNamesNothing(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.Name = ""
	n := startPeer(t, "n", cluster, nil)
	name, _ := n.cluster.get()
	f := newFake(t)
	n.targets.propose(time.Now(), "A", f.addr(), time.Now())
	f.serve(`INFO {"server_id":"A","server_name":"n","host":"127.0.0.1","port":1,"cluster":"~","auth_required":true,`+
		`"shoal":{"proto":4,"fixed_name":true,"nonce":"00","started":1}}`+"\r\n", func(*wire.ConnectOptions) string {
		f.l.Close()
		n.routes.everyone()[0].checkHandshake(time.Time{}) // its time is up
		return ""
	})
	wiretest.Eventually(t, "the connection is gone", func() bool { return len(n.routes.everyone()) == 0 })
	if now, _ := n.cluster.get(); now != name {
		t.Errorf("the cluster was %q and is called %q", name, now)
	}
	if hostOf(n).err() != nil {
		t.Errorf("somebody with its name stops the node: %v", hostOf(n).err())
	}
}

// TestImpostorInPlaceOfAPeer has somebody answer where a configured peer was, who says that no password is needed.
func TestImpostorInPlaceOfAPeer(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", secretCluster(), nil)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB secret 1\r\n")
	c.Sync()
	f := newFake(t)
	n.targets.configure(&url.URL{Scheme: "nats", Host: f.addr()})
	n.wakeDialer()
	heard := f.serve(`INFO {"server_id":"A","server_name":"n","host":"127.0.0.1","port":1,"cluster":"C","shoal":{"proto":4,"started":1}}`+
		"\r\nPING\r\nPONG\r\n", nil)
	if strings.Contains(heard, "RS+") || strings.Contains(heard, "opensesame") {
		t.Errorf("it has heard %q", heard)
	}
	if hostOf(n).err() != nil {
		t.Errorf("it stops the node: %v", hostOf(n).err())
	}
}

// TestStrangerSendsNoMessages has a node be led to somebody who begins to send a large message.
func TestStrangerSendsNoMessages(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", secretCluster(), nil)
	f := newFake(t)
	n.targets.propose(time.Now(), "A", f.addr(), time.Now())
	heard := f.serve(`INFO {"server_id":"A","server_name":"a","host":"127.0.0.1","port":1,"cluster":"C","auth_required":true,`+
		`"shoal":{"proto":4,"nonce":"00"}}`+"\r\nRMSG $G a 67108864\r\n", nil)
	if !strings.Contains(heard, "Maximum Payload Violation") {
		t.Errorf("it was told %q", heard)
	}
}

// TestSilentConnections has somebody open many connections to the cluster port, who says nothing on them, or begins
// to gossip and then says nothing. Servers that belong to the cluster come in all the same.
func TestSilentConnections(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.GossipProfile = membership.Local
	a := startPeer(t, "a", cluster, nil)
	for i := range 2 * maxStrangers {
		nc, err := testNet.DialContext(context.Background(), "tcp", a.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if i%2 == 0 {
			fmt.Fprint(nc, gossipLine)
		}
	}
	cluster.Join = []string{a.Addr().String()}
	nodes := []*Mesh{a, startPeer(t, "b", cluster, nil)}
	waitForMesh(t, nodes)
	waitForMembers(t, nodes)
}

// waitForMembers waits until all nodes gossip with each other.
func waitForMembers(t *testing.T, nodes []*Mesh) {
	t.Helper()
	for _, n := range nodes {
		wiretest.Eventually(t, "all are members", func() bool {
			alive := 0
			for _, m := range n.members.list() {
				if m.Liveness == membership.Alive {
					alive++
				}
			}
			return alive == len(nodes)
		})
	}
}

// TestGossipKeyOfPassword has servers agree on a key that know the password from different settings.
func TestGossipKeyOfPassword(t *testing.T) {
	t.Parallel()
	cluster := ClusterOptions{GossipProfile: membership.Local, User: "u", Password: "opensesame"}
	a := startPeer(t, "a", cluster, nil)
	cluster.Routes = append(cluster.Routes, withSecret(a))
	b := startPeer(t, "b", cluster, nil)
	cluster.User, cluster.Password = "", "" // asks nobody for a password, but has to give it
	c := startPeer(t, "c", cluster, nil)
	nodes := []*Mesh{a, b, c}
	waitForMembers(t, nodes)
	for _, n := range nodes {
		if keys := n.Membership().Keyring().Keys(); len(keys) != 1 || !bytes.Equal(keys[0], a.gossipKeys(&a.options().Cluster)[0]) {
			t.Errorf("%s has %d keys, or another one", n.host.Name(), len(keys))
		}
	}
}

// TestGossipWithoutSecret has servers without any secret gossip on their machine only, and form a mesh all the same.
func TestGossipWithoutSecret(t *testing.T) {
	t.Parallel()
	far := ClusterOptions{GossipProfile: membership.Local, Advertise: "192.0.2.1"} // of no machine
	a := startPeer(t, "a", far, nil)
	far.Join = []string{a.Addr().String()}
	b := startPeer(t, "b", far, nil)
	waitForMembers(t, []*Mesh{a, b})
	for _, m := range a.members.list() {
		if !isLoopback(strings.Split(m.Gossip, ":")[0]) {
			t.Errorf("%s gossips at %s", m.Name, m.Gossip)
		}
	}
	if a.members.reaches("192.0.2.2:6222") || !a.members.reaches("127.0.0.1:6222") {
		t.Error("it gossips with other machines")
	}
	far.InsecureGossip, far.Join = true, nil
	c := startPeer(t, "c", far, nil)
	wiretest.Eventually(t, "with InsecureGossip it tells others its address", func() bool {
		m, ok := c.Membership().Member(c.id)
		return ok && m.Gossip == fmt.Sprintf("192.0.2.1:%d", c.clusterPort())
	})
}

// TestPasswordsByReload has one server take over another password while others keep theirs. Whoever starts meanwhile
// finds those that have the same.
func TestPasswordsByReload(t *testing.T) {
	t.Parallel()
	become := func(n *Mesh, password string) {
		t.Helper()
		reload(t, n, func(o *Options) { o.Cluster.User, o.Cluster.Password = "u", password })
	}
	start := func(name string, cluster ClusterOptions, others ...*Mesh) *Mesh {
		t.Helper()
		cluster.GossipProfile = membership.Local
		for _, o := range others {
			cluster.Join = append(cluster.Join, o.Addr().String())
		}
		return startPeer(t, name, cluster, nil)
	}
	t.Run("a wrong one", func(t *testing.T) {
		a := start("a", secretCluster())
		b := start("b", secretCluster(), a)
		waitForMesh(t, []*Mesh{a, b})
		become(a, "typo")
		c := start("c", secretCluster(), a, b)
		wiretest.Eventually(t, "the newcomer has found the other with its password", func() bool { return c.routes.knows(b.id) })
		become(a, "opensesame")
		waitForMesh(t, []*Mesh{a, b, c})
		waitForMembers(t, []*Mesh{a, b, c})
	})
	t.Run("the first one", func(t *testing.T) {
		open := ClusterOptions{Name: "C"}
		a := start("a", open)
		b := start("b", open, a)
		waitForMesh(t, []*Mesh{a, b})
		become(a, "opensesame")
		become(b, "opensesame")
		waitForMesh(t, []*Mesh{a, b, start("c", secretCluster(), a, b)})
	})
}

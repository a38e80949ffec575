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

// These tests attack the cluster port without knowing a secret.

// TestRelay checks that no route forms through a relay whose address comes from gossip.
func TestRelay(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.GossipProfile = membership.Local
	a, b := startPeer(t, "a", cluster, nil), startPeer(t, "b", cluster, nil)
	for _, m := range [][2]*Mesh{{a, b}, {b, a}} { // each side is the arbiter once
		between := newTap(t, m[1].Addr().String())
		m[0].targets.addMember(time.Now(), m[1].id, between.addr, time.Now())
		wiretest.Eventually(t, "the attempt has failed", func() bool {
			for _, p := range m[0].Targets() {
				if p.Addr == between.addr && p.Attempts > 0 {
					return true
				}
			}
			return false
		})
		if recorded := between.String(); !strings.Contains(recorded, "shoal_dialled") || strings.Contains(recorded, `"proof"`) {
			t.Errorf("the relay received %q", recorded)
		}
		if len(a.Routes(false))+len(b.Routes(false)) > 0 {
			t.Error("there is a route by the relay")
		}
	}
	a.targets.addMember(time.Now(), b.id, b.Addr().String(), time.Now())
	waitForMesh(t, []*Mesh{a, b})
}

// TestImpostorCannotRename checks that an unauthenticated server can neither rename the cluster nor stop a
// server with its name.
func TestImpostorCannotRename(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.Name = ""
	m := startPeer(t, "n", cluster, nil)
	name, _ := m.cluster.get()
	f := newFake(t)
	m.targets.addMember(time.Now(), "A", f.addr(), time.Now())
	f.serve(`INFO {"server_id":"A","server_name":"n","host":"127.0.0.1","port":1,"cluster":"~","auth_required":true,`+
		`"shoal":{"proto":4,"fixed_name":true,"nonce":"00","started":1}}`+"\r\n", func(*wire.ConnectOptions) string {
		f.l.Close()
		m.routes.connections()[0].checkHandshake(time.Time{}) // simulates the timeout
		return ""
	})
	wiretest.Eventually(t, "the connection is gone", func() bool { return len(m.routes.connections()) == 0 })
	if now, _ := m.cluster.get(); now != name {
		t.Errorf("the cluster was %q and is called %q", name, now)
	}
	if hostOf(m).err() != nil {
		t.Errorf("an impostor with the same name stops the node: %v", hostOf(m).err())
	}
}

// TestImpostorInPlaceOfAPeer dials a configured address at which a server asks for no password.
func TestImpostorInPlaceOfAPeer(t *testing.T) {
	t.Parallel()
	m := startPeer(t, "n", secretCluster(), nil)
	c := dial(t, m, wiretest.ConnectQuiet+"SUB secret 1\r\n")
	c.Sync()
	f := newFake(t)
	m.targets.addConfigured(&url.URL{Scheme: "nats", Host: f.addr()})
	m.wakeDialer()
	received := f.serve(`INFO {"server_id":"A","server_name":"n","host":"127.0.0.1","port":1,"cluster":"C","shoal":{"proto":4,"started":1}}`+
		"\r\nPING\r\nPONG\r\n", nil)
	if strings.Contains(received, "RS+") || strings.Contains(received, "opensesame") {
		t.Errorf("it received %q", received)
	}
	if hostOf(m).err() != nil {
		t.Errorf("it stops the node: %v", hostOf(m).err())
	}
}

// TestImpostorCannotSendMessages checks that a large message is refused before authentication.
func TestImpostorCannotSendMessages(t *testing.T) {
	t.Parallel()
	m := startPeer(t, "n", secretCluster(), nil)
	f := newFake(t)
	m.targets.addMember(time.Now(), "A", f.addr(), time.Now())
	received := f.serve(`INFO {"server_id":"A","server_name":"a","host":"127.0.0.1","port":1,"cluster":"C","auth_required":true,`+
		`"shoal":{"proto":4,"nonce":"00"}}`+"\r\nRMSG $G a 67108864\r\n", nil)
	if !strings.Contains(received, "Maximum Payload Violation") {
		t.Errorf("it received %q", received)
	}
}

// TestSilentConnections floods the cluster port with silent connections and gossip streams. A real server
// still joins.
func TestSilentConnections(t *testing.T) {
	t.Parallel()
	cluster := secretCluster()
	cluster.GossipProfile = membership.Local
	a := startPeer(t, "a", cluster, nil)
	for i := range 2 * maxUnauthenticated {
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

// TestGossipKeyOfPassword checks that servers derive the same key, whichever setting has the password.
func TestGossipKeyOfPassword(t *testing.T) {
	t.Parallel()
	cluster := ClusterOptions{GossipProfile: membership.Local, User: "u", Password: "opensesame"}
	a := startPeer(t, "a", cluster, nil)
	cluster.Routes = append(cluster.Routes, withSecret(a))
	b := startPeer(t, "b", cluster, nil)
	cluster.User, cluster.Password = "", "" // c has the password only in its route URL
	c := startPeer(t, "c", cluster, nil)
	nodes := []*Mesh{a, b, c}
	waitForMembers(t, nodes)
	for _, m := range nodes {
		if keys := m.Membership().Keyring().Keys(); len(keys) != 1 || !bytes.Equal(keys[0], a.gossipKeys(&a.options().Cluster)[0]) {
			t.Errorf("%s has %d keys, or another one", m.host.Name(), len(keys))
		}
	}
}

// TestGossipWithoutSecret checks that gossip without a secret stays on loopback.
func TestGossipWithoutSecret(t *testing.T) {
	t.Parallel()
	far := ClusterOptions{GossipProfile: membership.Local, Advertise: "192.0.2.1"} // reserved for documentation
	a := startPeer(t, "a", far, nil)
	far.Join = []string{a.Addr().String()}
	b := startPeer(t, "b", far, nil)
	waitForMembers(t, []*Mesh{a, b})
	for _, member := range a.members.list() {
		if !isLoopback(strings.Split(member.Gossip, ":")[0]) {
			t.Errorf("%s gossips at %s", member.Name, member.Gossip)
		}
	}
	if a.members.mayGossipWith("192.0.2.2:6222") || !a.members.mayGossipWith("127.0.0.1:6222") {
		t.Error("it gossips with other machines")
	}
	far.InsecureGossip, far.Join = true, nil
	c := startPeer(t, "c", far, nil)
	wiretest.Eventually(t, "with InsecureGossip it tells others its address", func() bool {
		member, ok := c.Membership().Member(c.id)
		return ok && member.Gossip == fmt.Sprintf("192.0.2.1:%d", c.clusterPort())
	})
}

// TestPasswordsByReload changes passwords one server at a time. A new server finds the peers that share its
// password.
func TestPasswordsByReload(t *testing.T) {
	t.Parallel()
	become := func(m *Mesh, password string) {
		t.Helper()
		reload(t, m, func(o *Options) { o.Cluster.User, o.Cluster.Password = "u", password })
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
		wiretest.Eventually(t, "the newcomer has found the other with its password", func() bool { return c.routes.has(b.id) })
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

package mesh

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/wire"
	"shoal/wire/wiretest"
)

func TestRouteHandshakeErrors(t *testing.T) {
	for _, tt := range []struct {
		name, send, want string
		cluster          ClusterOptions
	}{
		{name: "INFO first", send: `INFO {"server_id":"X"}` + "\r\n", want: "-ERR 'Authorization Violation'\r\n"},
		{name: "PING first", send: "PING\r\n", want: "-ERR 'Authorization Violation'\r\n"},
		{name: "client", send: `CONNECT {"lang":"go","cluster":"C"}` + "\r\n", want: "-ERR 'attempted to connect to route port'\r\n"},
		{name: "gateway", send: `CONNECT {"gateway":"G","cluster":"C"}` + "\r\n",
			want: "-ERR 'Rejecting connection from gateway \"G\" on the Route port'\r\n"},
		{name: "other cluster", send: `CONNECT {"cluster":"D"}` + "\r\n",
			want: "-ERR 'Rejecting connection, cluster name \"D\" does not match \"C\"'\r\n"},
		{name: "no cluster", send: "CONNECT {}\r\n",
			want: "-ERR 'Rejecting connection, cluster name \"\" does not match \"C\"'\r\n"},
		{name: "other cluster in INFO", send: `CONNECT {"cluster":"C"}` + "\r\n" + `INFO {"server_id":"X","cluster":"D"}` + "\r\n",
			want: "-ERR 'Rejecting connection, cluster name \"D\" does not match \"C\"'\r\n"},
		{name: "not JSON", send: "CONNECT x\r\n"},
		{name: "no ID", send: `CONNECT {"cluster":"C"}` + "\r\n" + `INFO {"cluster":"C"}` + "\r\n"},
		{name: "its own name", send: `CONNECT {"cluster":"C"}` + "\r\n" + `INFO {"server_id":"X","server_name":"n","cluster":"C"}` + "\r\n",
			want: "-ERR 'Duplicate server name \"n\"'\r\n"},
		{name: "unknown verb", send: wiretest.RouteHandshake("X") + "SUB foo 1\r\n", want: "PING\r\n-ERR 'Unknown Protocol Operation'\r\n"},
		{name: "malformed interest", send: wiretest.RouteHandshake("X") + "RS+ $G foo q\r\n", want: "PING\r\n"},
		{name: "malformed message", send: wiretest.RouteHandshake("X") + "RMSG $G foo bar baz 2\r\nhi\r\n", want: "PING\r\n"},
		{name: "no password", send: `CONNECT {"cluster":"C"}` + "\r\n", want: "-ERR 'Authorization Violation'\r\n",
			cluster: ClusterOptions{User: "u", Password: "p"}},
		{name: "wrong password", send: `CONNECT {"cluster":"C","user":"u","pass":"q"}` + "\r\n", want: "-ERR 'Authorization Violation'\r\n",
			cluster: ClusterOptions{User: "u", Password: "p"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.cluster.Name = "C"
			m := startPeer(t, "n", tt.cluster, nil)
			p := dialRoute(t, m, tt.send)
			p.WantEnd(tt.want)
			wiretest.Eventually(t, "nothing is left", func() bool { return len(m.routes.connections()) == 0 && m.broker.Index("").Subscriptions == 0 })
		})
	}
}

// TestAnnouncements checks how servers are announced over routes.
func TestAnnouncements(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	a := joinRoute(t, m, "A")
	b := joinRoute(t, m, "B")
	info, err := wire.ParseInfo([]byte(strings.TrimPrefix(a.Line(), "INFO ")))
	if err != nil {
		t.Fatal(err)
	}
	if info.ID != "B" || info.GossipMode != gossipStop || info.IP != "nats-route://127.0.0.1:1/" || info.Nonce != "" {
		t.Errorf("A received %+v", info)
	}
	b.Sync() // B gets no announcement, because A will dial it
	// A server that dials after an announcement sets gossip_mode, and is not announced again.
	c := dialRoute(t, m, strings.Replace(wiretest.RouteHandshake("C"), `"server_id"`, `"gossip_mode":1,"server_id"`, 1))
	c.Want("PING\r\n")
	c.Send("PONG\r\n")
	c.Sync()
	a.Sync()
	b.Sync()
	// An announced server is dialed.
	l, err := testNet.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a.Send(fmt.Sprintf(`INFO {"server_id":"D","cluster":"C","ip":"nats-route://%s/","gossip_mode":1}`+"\r\n", l.Addr()))
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write([]byte(`INFO {"server_id":"D","server_name":"D","cluster":"C","headers":true}` + "\r\n")); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 64<<10)
	var got string
	for !strings.Contains(got, "PING\r\n") {
		nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		n, err := nc.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		got += string(buf[:n])
	}
	if !strings.HasPrefix(got, "CONNECT {") || !strings.Contains(got, `"gossip_mode":1`) {
		t.Errorf("got %q", got)
	}
}

// TestUnnamedClusterGrows checks that routes survive changes of a generated cluster name.
func TestUnnamedClusterGrows(t *testing.T) {
	t.Parallel()
	var nodes []*Mesh
	for i := range 4 {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), ClusterOptions{}, nodes[:min(i, 1)]))
		waitForMesh(t, nodes)
		ids := make(map[uint64]bool)
		for _, r := range nodes[0].Routes(false) {
			ids[r.ID] = true
		}
		for _, r := range nodes[0].routes.connections() {
			if !ids[r.ID] {
				t.Errorf("connection %d besides the routes", r.ID)
			}
		}
	}
	first := nodes[0].Routes(false)
	named := startPeer(t, "named", ClusterOptions{Name: "C"}, nodes[:1])
	nodes = append(nodes, named)
	waitForMesh(t, nodes)
	for _, m := range nodes {
		wiretest.Eventually(t, "all have the configured name", func() bool {
			name, fixed := m.cluster.get()
			return name == "C" && fixed
		})
	}
	for i, r := range nodes[0].Routes(false)[:len(first)] {
		if r.ID != first[i].ID {
			t.Errorf("route %d was made anew", i)
		}
	}
}

func TestDuplicateRoute(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	p := joinRoute(t, m, "X")
	// The peer is the arbiter. It closes a second connection, or accepts it if the first is dead.
	second := dialRoute(t, m, wiretest.RouteHandshake("X"))
	second.Want("PING\r\n")
	second.Conn.Close()
	p.Sync()
	third := dialRoute(t, m, wiretest.RouteHandshake("X"))
	third.Want("PING\r\n")
	third.Send("PONG\r\n")
	third.Sync()
	p.WantEnd("")
	if routes := m.Routes(false); len(routes) != 1 {
		t.Errorf("routes: %+v", routes)
	}
}

// TestGoodbyeIsFinal checks that a pending handshake and a late announcement are ignored after a goodbye.
func TestGoodbyeIsFinal(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	other := joinRoute(t, m, "A")
	p := joinRoute(t, m, "X")
	second := dialRoute(t, m, wiretest.RouteHandshake("X"))
	second.Want("PING\r\n")
	p.Send(`INFO {"server_id":"X","server_name":"X","cluster":"C","shoal":{"proto":3,"leaving":true}}` + "\r\n")
	p.Sync()
	p.Conn.Close()
	wiretest.Eventually(t, "the route is gone", func() bool { return len(m.Routes(false)) == 1 })
	second.Send("PONG\r\n")
	second.WantEnd("")
	other.Send(`INFO {"server_id":"X","server_name":"X","cluster":"C","host":"127.0.0.1","port":1}` + "\r\n")
	for other.Line() != "PONG" { // skips the earlier announcement of X
		other.Send("PING\r\n")
	}
	for _, p := range m.Targets() {
		if p.ID == "X" {
			t.Errorf("it is still dialed: %+v", p)
		}
	}
}

// TestClusterAuthTimeout checks that the cluster's own timeout replaces the one for clients.
func TestClusterAuthTimeout(t *testing.T) {
	m := startPeer(t, "n", ClusterOptions{User: "u", Password: "p", AuthTimeout: 50 * time.Millisecond}, nil)
	reload(t, m, func(o *Options) { o.AuthTimeout = time.Hour })
	dialRoute(t, m, "").WantEnd("-ERR 'Authentication Timeout'\r\n")
}

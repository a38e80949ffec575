package node

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"shoal/membership"
	"shoal/wire/wiretest"
)

func TestDefaultNameIsHostAndPort(t *testing.T) {
	t.Parallel()
	log := new(wiretest.Log)
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	host, err := os.Hostname()
	if err != nil {
		t.Skip(err)
	}
	want := defaultName(host, n.Addr().(*net.TCPAddr).Port)
	if n.Name() != want || !strings.HasSuffix(want, ":"+strconv.Itoa(n.Addr().(*net.TCPAddr).Port)) {
		t.Errorf("name = %q, want %q", n.Name(), want)
	}
	if !strings.Contains(log.String(), "Name:     "+want) {
		t.Errorf("the log does not have %q:\n%s", want, log)
	}
}

func TestHostAndPort(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{
		"laptop":                 "laptop:4222",
		"a_1.example.com":        "a_1.example.com:4222",
		"":                       "localhost:4222",
		"my \x1b[1m\nhost":       "my1mhost:4222",
		strings.Repeat("x", 100): strings.Repeat("x", maxHostName) + ":4222",
	} {
		if got := defaultName(host, 4222); got != want {
			t.Errorf("%q: %q, want %q", host, got, want)
		}
	}
}

// TestGeneratedNamesMayCollide connects a peer with the same host name and port. Neither server has a
// configured name, so neither has to stop.
func TestGeneratedNamesMayCollide(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "", ClusterOptions{Name: "C"}, nil)
	id := strings.Repeat("A", 56)
	p := dialRoute(t, n, fmt.Sprintf(`CONNECT {"name":"%[1]s","cluster":"C"}`+"\r\n"+
		`INFO {"server_id":"%[1]s","server_name":"%[1]s","host":"127.0.0.1","port":1,"cluster":"C",`+
		`"shoal":{"proto":4,"started":1,"name":%[2]q}}`+"\r\n", id, n.Name()))
	p.Want("PING\r\n")
	p.Send("PONG\r\n")
	wiretest.Eventually(t, "there is a route", func() bool { return len(n.Routes()) == 1 })
	if got := n.Routes()[0].RemoteName; got != n.Name() || n.Err() != nil {
		t.Errorf("peer name = %q, want %q; %v", got, n.Name(), n.Err())
	}
}

// TestMembersWithoutNames checks the names that are shown for unnamed peers.
func TestMembersWithoutNames(t *testing.T) {
	t.Parallel()
	a := startPeer(t, "", ClusterOptions{GossipProfile: membership.Local}, nil)
	b := startPeer(t, "", ClusterOptions{GossipProfile: membership.Local}, []*Node{a})
	nodes := []*Node{a, b}
	waitForMesh(t, nodes)
	waitForMembers(t, nodes)
	for i, n := range nodes {
		other := nodes[1-i]
		if got := n.Routes()[0].RemoteName; got != other.Name() {
			t.Errorf("the route leads to %q, want %q", got, other.Name())
		}
		if m, _ := n.Membership().Member(other.ID()); m.Name != other.Name() || !m.GeneratedName {
			t.Errorf("the member is %+v, want it to be called %q", m, other.Name())
		}
	}
	// An unnamed nats-server is shown by its address.
	joinRoute(t, a, "X")
	if got := a.Routes()[1].RemoteName; got != "10.0.0.1:4222" {
		t.Errorf("a nats-server without a name is called %q", got)
	}
}

// TestGeneratedClusterNameIsNotLogged starts a node without a cluster name. The generated name is useless in
// the log, because a peer's name may replace it.
func TestGeneratedClusterNameIsNotLogged(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: ClusterOptions{Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	if got := log.String(); strings.Contains(got, n.ClusterName()) || !strings.Contains(got, "Cluster name was not configured") {
		t.Errorf("cluster name %q, log:\n%s", n.ClusterName(), got)
	}
}

package node

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"shoal/membership"
	"shoal/wire/wiretest"
)

func TestMeshFromOneSeed(t *testing.T) {
	t.Parallel()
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

// TestQueueGroupAcrossMesh checks that exactly one member in the cluster receives each message.
func TestQueueGroupAcrossMesh(t *testing.T) {
	t.Parallel()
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

// TestClientsLearnServerURLs checks the INFO that clients receive when a server joins or leaves.
func TestClientsLearnServerURLs(t *testing.T) {
	t.Parallel()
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

func TestDuplicateNameStopsTheNewcomer(t *testing.T) {
	for _, cluster := range []ClusterOptions{{}, secretCluster()} {
		cluster.GossipProfile = membership.Local
		a := startPeer(t, "same", cluster, nil)
		// Start times are compared in milliseconds, so wait for the next one.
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
			t.Errorf("the older node: %v", a.Err())
		}
	}
}

func TestStatusOfPeer(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 2)
	if s, err := nodes[0].StatusOf(t.Context(), nodes[1].ID()); err != nil || s.Settings["limits"]["max_payload"] != "1048576" {
		t.Errorf("status %+v, %v", s, err)
	}
}

func TestClusterLoginsDoNotDelayClients(t *testing.T) {
	t.Parallel()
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

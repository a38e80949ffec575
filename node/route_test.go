package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// aRoute is what a server that is no shoal node sends when it dials, with its ID and cluster.
func aRoute(id string) string {
	return fmt.Sprintf(`CONNECT {"echo":true,"headers":true,"name":"%[1]s","cluster":"C","lnoc":true,"ln":true}`+"\r\n"+
		`INFO {"server_id":"%[1]s","server_name":"%[1]s","version":"2.15.2","proto":3,"host":"127.0.0.1","port":1,`+
		`"headers":true,"cluster":"C","lnoc":true,"ln":true,"connect_urls":["10.0.0.1:4222"]}`+"\r\n", id)
}

// startLone runs a node of cluster C without peers.
func startLone(t testing.TB, tune ...func(*Node)) *Node {
	return startPeer(t, "n", ClusterOptions{Name: "C"}, nil, tune...)
}

// dialRoute connects to the port for routes, swallows INFO and sends what is given.
func dialRoute(t testing.TB, n *Node, send string) *wiretest.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", n.ClusterAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	return wiretest.Open(t, nc, send)
}

// joinRoute makes a route as a server that is no shoal node does, up to where both are registered,
// and wants the node to announce the lines given.
func joinRoute(t testing.TB, n *Node, id string, interest ...string) *wiretest.Conn {
	t.Helper()
	p := dialRoute(t, n, aRoute(id))
	p.Want("PING\r\n")
	p.Send("PONG\r\n")
	got := make(map[string]bool)
	for range interest {
		got[p.Line()] = true
	}
	for _, line := range interest {
		if !got[line] {
			t.Fatalf("announced %v, want %q", got, line)
		}
	}
	p.Sync()
	return p
}

// TestRouteTakesLongLines has a peer pass on a subject that is as long as those of clients may be, and then
// a message for many queue groups with long names.
func TestRouteTakesLongLines(t *testing.T) {
	n := startNode(t, Options{MaxControlLine: 1 << 20, Cluster: ClusterOptions{
		Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	p := dialRoute(t, n, aRoute("X")+"PONG\r\n")
	for p.Line() != "PING" {
	}
	p.Send("RMSG $G " + strings.Repeat("a", 1<<20) + " 2\r\nhi\r\n" +
		"RMSG $G a |" + strings.Repeat(" "+strings.Repeat("q", 4000), 1000) + " 2\r\nhi\r\nPING\r\n")
	for p.Line() != "PONG" {
	}
}

// TestRouteTakesLongMessages has a peer pass on a message that is as long as those of clients may be, with
// headers that it has added.
func TestRouteTakesLongMessages(t *testing.T) {
	const size = pubsub.MaxRoutedPayload + 1<<10
	n := startNode(t, Options{MaxPayload: pubsub.MaxRoutedPayload, MaxPending: 2 * pubsub.MaxRoutedPayload, Cluster: ClusterOptions{
		Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	p := joinRoute(t, n, "X")
	p.Send(fmt.Sprintf("RMSG $G a %d\r\n", size) + strings.Repeat("x", size) + "\r\n")
	p.Sync()
}

func TestInterestIsAnnounced(t *testing.T) {
	n := startLone(t)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB before 1\r\nSUB before crew 2\r\n")
	c.Sync()
	p := joinRoute(t, n, "X", "RS+ $G before", "RS+ $G before crew 1")
	for _, step := range []struct{ send, want string }{
		{"SUB foo 3\r\n", "RS+ $G foo\r\n"},
		{"SUB foo 4\r\n", ""},
		{"UNSUB 3\r\n", ""},
		{"UNSUB 4\r\n", "RS- $G foo\r\n"},
		{"SUB bar q 5\r\n", "RS+ $G bar q 1\r\n"},
		{"SUB bar q 6\r\n", "RS+ $G bar q 2\r\n"},
		{"UNSUB 5\r\n", "RS+ $G bar q 1\r\n"},
		{"UNSUB 6\r\n", "RS- $G bar q\r\n"},
		{"SUB foo 7\r\nUNSUB 7\r\n", ""},
		{"SUB au 8\r\nUNSUB 8 1\r\n", "RS+ $G au\r\n"},
		{"PUB au 0\r\n\r\n", "RS- $G au\r\n"},
	} {
		c.Send(step.send + "PING\r\n")
		for c.Line() != "PONG" {
		}
		p.Want(step.want)
		p.Sync()
	}
	c.Conn.Close()
	got := []string{p.Line(), p.Line()}
	for _, want := range []string{"RS- $G before", "RS- $G before crew"} {
		if got[0] != want && got[1] != want {
			t.Errorf("withdrawn %q, want %q", got, want)
		}
	}
}

// TestRoutedMessages sends messages as a peer does, and looks at what clients get.
func TestRoutedMessages(t *testing.T) {
	n := startLone(t)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB p 1\r\nSUB p q1 2\r\nSUB p q1 3\r\nSUB p q2 4\r\n")
	c.Sync()
	old := dial(t, n, `CONNECT {"verbose":false}`+"\r\nSUB p 9\r\n")
	old.Sync()
	p := joinRoute(t, n, "X", "RS+ $G p", "RS+ $G p q1 2", "RS+ $G p q2 1")
	for _, tt := range []struct{ send, want, old string }{
		{"RMSG $G p 2\r\nhi\r\n", "MSG p 1 2\r\nhi\r\n", "MSG p 9 2\r\nhi\r\n"},
		{"RMSG $G p back 2\r\nhi\r\n", "MSG p 1 back 2\r\nhi\r\n", "MSG p 9 back 2\r\nhi\r\n"},
		{"RMSG $G p | q1 2\r\nhi\r\n", "MSG p 1 2\r\nhi\r\nMSG p Q 2\r\nhi\r\n", "MSG p 9 2\r\nhi\r\n"},
		{"RMSG $G p + back q1 q2 2\r\nhi\r\n",
			"MSG p 1 back 2\r\nhi\r\nMSG p Q back 2\r\nhi\r\nMSG p 4 back 2\r\nhi\r\n", "MSG p 9 back 2\r\nhi\r\n"},
		{"RMSG $G p | 2\r\nhi\r\n", "MSG p 1 | 2\r\nhi\r\n", "MSG p 9 | 2\r\nhi\r\n"},
		{"HMSG $G p 12 14\r\nNATS/1.0\r\n\r\nhi\r\n", "HMSG p 1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n", "MSG p 9 2\r\nhi\r\n"},
		{"HMSG $G p + back q2 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
			"HMSG p 1 back 12 14\r\nNATS/1.0\r\n\r\nhi\r\nHMSG p 4 back 12 14\r\nNATS/1.0\r\n\r\nhi\r\n", "MSG p 9 back 2\r\nhi\r\n"},
		{"LMSG leaf $G p 0 2\r\nhi\r\n", "MSG p 1 2\r\nhi\r\n", "MSG p 9 2\r\nhi\r\n"},
		{"RMSG OTHER p 2\r\nhi\r\n", "", ""},
		{"RMSG $G p $JS.ACK.S.C.1.1.1.17.4@ev.0 2\r\nhi\r\n",
			"MSG ev.0 1 $JS.ACK.S.C.1.1.1.17.4 2\r\nhi\r\n", "MSG ev.0 9 $JS.ACK.S.C.1.1.1.17.4 2\r\nhi\r\n"},
		{"HMSG $G p + $JS.ACK.S.C.1.1.1.17.4@ev.0 q2 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
			"HMSG ev.0 1 $JS.ACK.S.C.1.1.1.17.4 12 14\r\nNATS/1.0\r\n\r\nhi\r\nHMSG ev.0 4 $JS.ACK.S.C.1.1.1.17.4 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
			"MSG ev.0 9 $JS.ACK.S.C.1.1.1.17.4 2\r\nhi\r\n"},
		{"RMSG $G p $JS.ACK.S@ev.0 2\r\nhi\r\n", "MSG p 1 $JS.ACK.S@ev.0 2\r\nhi\r\n", "MSG p 9 $JS.ACK.S@ev.0 2\r\nhi\r\n"},
		{"RMSG $G nobody 2\r\nhi\r\n", "", ""},
	} {
		p.Send(tt.send)
		p.Sync()
		c.Send("PING\r\n")
		want := tt.want + "PONG\r\n"
		if strings.Contains(want, "Q") { // one of two members
			got := c.Read(len(want))
			if got != strings.Replace(want, "Q", "2", 1) && got != strings.Replace(want, "Q", "3", 1) {
				t.Fatalf("after %q got %q", tt.send, got)
			}
		} else {
			c.Want(want)
		}
		old.Send("PING\r\n")
		old.Want(tt.old + "PONG\r\n")
	}
}

// TestMessagesToPeer publishes as a client, and looks at what a peer gets.
func TestMessagesToPeer(t *testing.T) {
	for _, tt := range []struct{ name, interest, send, want string }{
		{"plain", "RS+ $G p\r\n", "PUB p 2\r\nhi\r\n", "RMSG $G p 2\r\nhi\r\n"},
		{"reply", "RS+ $G p\r\n", "PUB p back 2\r\nhi\r\n", "RMSG $G p back 2\r\nhi\r\n"},
		{"headers", "RS+ $G p\r\n", "HPUB p 12 14\r\nNATS/1.0\r\n\r\nhi\r\n", "HMSG $G p 12 14\r\nNATS/1.0\r\n\r\nhi\r\n"},
		{"written oddly", "RS+ $G p\r\n", "PUB  p\tback  02\r\nhi\r\n", "RMSG $G p back 02\r\nhi\r\n"},
		{"one copy", "RS+ $G p.*\r\nRS+ $G p.>\r\nRS+ $G p.x\r\n", "PUB p.x 0\r\n\r\n", "RMSG $G p.x 0\r\n\r\n"},
		{"queue", "RS+ $G p q1 1\r\n", "PUB p 2\r\nhi\r\n", "RMSG $G p | q1 2\r\nhi\r\n"},
		{"queue and reply", "RS+ $G p q1 1\r\n", "PUB p back 2\r\nhi\r\n", "RMSG $G p + back q1 2\r\nhi\r\n"},
		{"plain and queue", "RS+ $G p\r\nRS+ $G p q1 1\r\n", "PUB p back 2\r\nhi\r\n", "RMSG $G p + back q1 2\r\nhi\r\n"},
		{"queue, headers", "RS+ $G p q1 1\r\n", "HPUB p back 12 14\r\nNATS/1.0\r\n\r\nhi\r\n",
			"HMSG $G p + back q1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n"},
		{"queue, written oddly", "RS+ $G p q1 1\r\n", "PUB  p back  2\r\nhi\r\n", "RMSG $G p + back q1 2\r\nhi\r\n"},
		{"one queue by several patterns", "RS+ $G p.* q 1\r\nRS+ $G p.> q 3\r\n", "PUB p.x 0\r\n\r\n", "RMSG $G p.x | q 0\r\n\r\n"},
		{"leaf", "LS+ leaf $G p\r\nLS+ leaf $G p q 1\r\n", "PUB p 0\r\n\r\n", "RMSG $G p | q 0\r\n\r\n"},
		{"withdrawn", "RS+ $G p\r\nRS- $G p\r\nRS+ $G p q 4\r\nRS- $G p q\r\nLS+ l $G p\r\nLS- l $G p\r\n", "PUB p 0\r\n\r\n", ""},
		{"another account", "RS+ A p\r\n", "PUB p 0\r\n\r\n", ""},
		{"invalid", "RS+ $G a..b\r\nRS+ $G p\r\n", "PUB p 0\r\n\r\n", "RMSG $G p 0\r\n\r\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := startLone(t)
			p := joinRoute(t, n, "X")
			p.Send(tt.interest)
			p.Sync()
			c := dial(t, n, wiretest.ConnectQuiet+tt.send)
			c.Sync()
			p.Want(tt.want)
			p.Sync()
		})
	}
}

// TestTwoQueuesAtAPeer checks that both are named, in whatever order.
func TestTwoQueuesAtAPeer(t *testing.T) {
	n := startLone(t)
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G p q1 1\r\nRS+ $G p q2 1\r\nRS+ $G p\r\n")
	p.Sync()
	c := dial(t, n, wiretest.ConnectQuiet+"PUB p 2\r\nhi\r\n")
	c.Sync()
	want := "RMSG $G p | q1 q2 2\r\nhi\r\n"
	if got := p.Read(len(want)); got != want && got != strings.Replace(want, "q1 q2", "q2 q1", 1) {
		t.Errorf("got %q", got)
	}
}

// TestManyQueuesAtAPeer checks that all are named, but in no longer line than peers take.
func TestManyQueuesAtAPeer(t *testing.T) {
	n := startLone(t)
	p := joinRoute(t, n, "X")
	const groups = 2500
	name := strings.Repeat("q", 4000)
	for i := range groups {
		p.Send(fmt.Sprintf("RS+ $G p %s%d 1\r\n", name, i))
		if i == groups/2 {
			p.Sync()
			c := dial(t, n, wiretest.ConnectQuiet+"PUB p 0\r\n\r\n")
			c.Sync()
			if got := strings.Count(p.Line(), name); got != i+1 {
				t.Errorf("%d groups are named, want %d", got, i+1)
			}
			p.Line()
		}
	}
	p.Sync()
	c := dial(t, n, wiretest.ConnectQuiet+"PUB p 0\r\n\r\n")
	c.Sync()
	line := p.Line()
	if most := 8<<20 + len("RMSG $G p |  0"); len(line) > most || len(line) < most-2*len(name) {
		t.Errorf("a line of %d bytes, want hardly less than %d", len(line), most)
	}
}

// TestManyQueuesHere has a peer name so many queue groups that they are found by a map, and some that have
// no member here.
func TestManyQueuesHere(t *testing.T) {
	n := startLone(t)
	const groups = 100
	send, queues := wiretest.ConnectQuiet, ""
	for i := range groups {
		send += fmt.Sprintf("SUB p q%d %d\r\n", i, i)
		queues = fmt.Sprintf(" q%d", i) + queues
	}
	c := dial(t, n, send)
	c.Sync()
	p := dialRoute(t, n, aRoute("X")+"PONG\r\n")
	for range 3 { // the subject is remembered from the second time on
		p.Send("RMSG $G p | other" + queues + " 0\r\n\r\n")
		got := make(map[string]bool)
		for range groups {
			got[c.Line()] = true
			c.Line()
		}
		for i := range groups {
			if want := fmt.Sprintf("MSG p %d 0", i); !got[want] {
				t.Fatalf("%q is missing", want)
			}
		}
	}
}

func TestWeightsDecide(t *testing.T) {
	n := startLone(t)
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G p q 1\r\nRS+ $G p q 9\r\n") // the second line replaces the first
	p.Sync()
	c := dial(t, n, wiretest.ConnectQuiet+"SUB p q 1\r\n")
	c.Sync()
	p.Want("RS+ $G p q 1\r\n")
	const count = 2000
	c.Send(strings.Repeat("PUB p 0\r\n\r\n", count) + "PING\r\n")
	local := 0
	for c.Line() != "PONG" {
		local++
		c.Line()
	}
	if share := float64(local) / count; share < 0.05 || share > 0.2 {
		t.Errorf("the member here got a share of %.3f, want a tenth", share)
	}
	for range count - local {
		p.Want("RMSG $G p | q 0\r\n\r\n")
	}
	p.Sync()
}

// TestBounce checks what becomes of a message for a queue group whose last member has left: it goes
// to another peer, or back. Before that, the peer is told that there is no member.
func TestBounce(t *testing.T) {
	n := startLone(t)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB p q1 1\r\nSUB p 2\r\n")
	c.Sync()
	from := joinRoute(t, n, "X", "RS+ $G p q1 1", "RS+ $G p")
	from.Send("RS+ $G p q1 1\r\n")
	from.Sync()
	c.Send("UNSUB 1\r\n")
	c.Sync()
	from.Want("RS- $G p q1\r\n")
	from.Send("RMSG $G p + back q1 2\r\nhi\r\n")
	from.Want("RMSG $G p + back q1 2\r\nhi\r\n")
	c.Want("MSG p 2 back 2\r\nhi\r\n")

	other := joinRoute(t, n, "Y", "RS+ $G p")
	other.Send("RS+ $G p q1 1\r\n")
	other.Sync()
	from.Line() // news of Y
	from.Send("HMSG $G p | q1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
	from.Sync()
	other.Want("HMSG $G p | q1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
	c.Want("HMSG p 2 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
}

func TestNoRespondersAcrossMesh(t *testing.T) {
	n := startLone(t)
	p := joinRoute(t, n, "X")
	c := dial(t, n, wiretest.ConnectQuiet+"SUB in 1\r\nPUB svc in 0\r\n\r\n")
	p.Want("RS+ $G in\r\n")
	if line := c.Line(); !strings.HasPrefix(line, "HMSG in 1 ") {
		t.Fatalf("got %q", line)
	}
	c.Read(len("NATS/1.0 503\r\nNats-Subject: svc\r\n\r\n\r\n"))
	p.Send("RS+ $G svc\r\n")
	p.Sync()
	c.Send("PUB svc in 0\r\n\r\n")
	c.Sync()
	p.Want("RMSG $G svc in 0\r\n\r\n")
}

// TestInterestEndsWithRoute checks that nothing is left of a peer that has gone.
func TestInterestEndsWithRoute(t *testing.T) {
	n := startLone(t)
	p := joinRoute(t, n, "X")
	c := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\n")
	c.Want("PONG\r\n")
	c.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 2 && urls[1] == "10.0.0.1:4222" })
	p.Send("RS+ $G p\r\nRS+ $G p q 2\r\n")
	p.Sync()
	p.Conn.Close()
	wiretest.Eventually(t, "interest has ended", func() bool { return n.Index("").Subscriptions == 0 })
	c.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 1 })
}

// TestReady checks that the first message of a new node's first client reaches subscribers elsewhere.
func TestReady(t *testing.T) {
	nodes := startMesh(t, 3)
	var subs []*wiretest.Conn
	for _, n := range nodes {
		s := dial(t, n, wiretest.ConnectQuiet+"SUB first 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	for i := range 20 {
		n := startPeer(t, fmt.Sprintf("late%d", i), ClusterOptions{}, nodes[i%3:i%3+1])
		p := dial(t, n, wiretest.ConnectQuiet+"PUB first 2\r\nhi\r\n")
		p.Sync()
		for _, s := range subs {
			s.Want(wiretest.Msg("first", "1", "hi"))
		}
		if err := n.Shutdown(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNotReady checks that a peer which does not answer holds a node up only for so long.
func TestNotReady(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // accepts, and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	cluster := ClusterOptions{ReadyTimeout: 10 * time.Millisecond}
	cluster.Routes = append(cluster.Routes, mustURL(t, "nats://"+l.Addr().String()))
	n := startPeer(t, "n", cluster, nil)
	if n.Synchronized() {
		t.Error("the node takes itself for synchronized")
	}
	dial(t, n, wiretest.ConnectQuiet).Sync()
}

// TestLameDuck checks who is told what when a node goes.
func TestLameDuck(t *testing.T) {
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil, func(n *Node) {
		setLameDuck(n, 2*time.Second, 2*time.Second)
	})
	c := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nSUB p q 1\r\nSUB p lone 3\r\nSUB p 2\r\nPING\r\n")
	c.Want("PONG\r\n")
	c.WantInfo(func([]string, bool) bool { return true })
	p := joinRoute(t, n, "X", "RS+ $G p q 1", "RS+ $G p lone 1", "RS+ $G p")
	p.Send("RS+ $G p q 1\r\n")
	p.Sync()
	c.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 2 })
	ended := make(chan error)
	go func() { ended <- n.LameDuck(context.Background()) }()
	p.Want("RS- $G p q\r\n") // there is another member, but not of the other group
	p.WantInfo(func(_ []string, lame bool) bool { return lame })
	c.WantInfo(func(urls []string, lame bool) bool {
		return lame && len(urls) == 1 && urls[0] == "10.0.0.1:4222"
	})
	p.Send("RMSG $G p 2\r\nhi\r\n") // the route still works
	c.Want(wiretest.Msg("p", "2", "hi"))
	p.Send("RS- $G p q\r\n") // now there is none elsewhere
	p.Want("RS+ $G p q 1\r\n")
	c.WantEnd("")
	p.Conn.Close() // nobody waits for it then
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := n.LameDuck(context.Background()); err == nil {
		t.Error("a second lame duck was accepted")
	}
}

// TestLameDuckWithoutClients checks that nobody waits for clients that have gone.
func TestLameDuckWithoutClients(t *testing.T) {
	n := startPeer(t, "n", ClusterOptions{}, nil, func(n *Node) {
		setLameDuck(n, 2*time.Hour, time.Hour)
	})
	c := dial(t, n, wiretest.ConnectQuiet)
	c.Sync()
	ended := make(chan error)
	go func() { ended <- n.LameDuck(context.Background()) }()
	wiretest.Eventually(t, "the node is a lame duck", n.state.isLame)
	c.Conn.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// TestNothingPublishedIsLost has a node stop before it has read what a client has published, while a peer
// goes on to send to it: all of it arrives elsewhere.
func TestNothingPublishedIsLost(t *testing.T) {
	const count = 100_000 // more than is carried out in the time that a silent client is waited for
	for range 2 {
		nodes := startMembers(t, 2) // the peer hears the goodbye before the last message
		s := dial(t, nodes[0], wiretest.ConnectQuiet+"SUB p 1\r\n")
		s.Sync()
		dial(t, nodes[1], wiretest.ConnectQuiet+"SUB noise 1\r\n").Sync()
		waitForInterest(t, nodes[0], 1)
		waitForInterest(t, nodes[1], 1)
		var noisy sync.WaitGroup
		stop := make(chan struct{})
		noise := dial(t, nodes[0], wiretest.ConnectQuiet)
		noisy.Go(func() {
			text := strings.Repeat("PUB noise 100\r\n"+strings.Repeat("x", 100)+"\r\n", 100)
			for {
				select {
				case <-stop:
					return
				default:
					noise.Send(text)
				}
			}
		})
		p := dial(t, nodes[1], wiretest.ConnectQuiet)
		p.Send(strings.Repeat("PUB p 2\r\nhi\r\n", count))
		if err := nodes[1].Shutdown(context.Background()); err != nil {
			t.Fatal(err)
		}
		for range count {
			s.Want(wiretest.Msg("p", "1", "hi"))
		}
		s.Sync()
		close(stop)
		noisy.Wait()
	}
}

// TestAPeerThatIsBusyLosesNothing has a node stop whose peer is slow to read, and goes on to send.
func TestAPeerThatIsBusyLosesNothing(t *testing.T) {
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil)
	p := joinRoute(t, n, "X")
	p.Send("RS+ $G p\r\n")
	p.Sync()
	const count, size = 20, 100_000
	c := dial(t, n, wiretest.ConnectQuiet)
	c.Send(strings.Repeat(fmt.Sprintf("PUB p %d\r\n%s\r\n", size, strings.Repeat("x", size)), count))
	c.Sync()
	ended := make(chan error)
	go func() { ended <- n.Shutdown(context.Background()) }()
	c.WantEnd("")
	for range 100 { // the route is not read any more for most of that time
		if _, err := io.WriteString(p.Conn, "RS+ $G q\r\nRS- $G q\r\n"); err != nil {
			break
		}
		time.Sleep(3 * time.Millisecond)
	}
	p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
	got, err := io.ReadAll(p.Reader)
	if n := strings.Count(string(got), "RMSG $G p "); n != count || err != nil {
		t.Errorf("%d of %d messages came (%v)", n, count, err)
	}
	p.Conn.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

package node

import (
	"fmt"
	"strings"
	"testing"

	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// TestRouteAcceptsLongLines routes the longest subject that a client may use, and then a message for many
// queue groups with long names.
func TestRouteAcceptsLongLines(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{MaxControlLine: 1 << 20, Cluster: ClusterOptions{
		Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	p := dialRoute(t, n, wiretest.RouteHandshake("X")+"PONG\r\n")
	readUntil(p, "PING")
	p.Send("RMSG $G " + strings.Repeat("a", 1<<20) + " 2\r\nhi\r\n" +
		"RMSG $G a |" + strings.Repeat(" "+strings.Repeat("q", 4000), 1000) + " 2\r\nhi\r\nPING\r\n")
	readUntil(p, "PONG")
}

// TestRouteAcceptsLargeMessages routes a message slightly above the payload limit, as a peer does after it
// adds headers.
func TestRouteAcceptsLargeMessages(t *testing.T) {
	const size = pubsub.MaxRoutedPayload + 1<<10
	n := startNode(t, Options{MaxPayload: pubsub.MaxRoutedPayload, MaxPending: 2 * pubsub.MaxRoutedPayload, Cluster: ClusterOptions{
		Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true}})
	p := joinRoute(t, n, "X")
	sendLarge(p, "RMSG $G a", size)
	p.Sync()
}

func TestInterestIsAnnounced(t *testing.T) {
	t.Parallel()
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
		readUntil(c, "PONG")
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

// TestRoutedMessages checks how messages from a peer reach clients.
func TestRoutedMessages(t *testing.T) {
	t.Parallel()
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

// TestMessagesToPeer checks how messages from a client reach a peer.
func TestMessagesToPeer(t *testing.T) {
	t.Parallel()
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

// TestTwoQueuesAtAPeer checks that a routed message names both queue groups, in any order.
func TestTwoQueuesAtAPeer(t *testing.T) {
	t.Parallel()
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

// TestManyQueuesAtAPeer checks that a routed message names all queue groups, up to the peer's line limit.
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
	if limit := 8<<20 + len("RMSG $G p |  0"); len(line) > limit || len(line) < limit-2*len(name) {
		t.Errorf("got a line of %d bytes, want just under %d", len(line), limit)
	}
}

// TestManyLocalQueues routes a message with enough queue names to use the map lookup. One group has no local
// member.
func TestManyLocalQueues(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	const groups = 100
	send, queues := wiretest.ConnectQuiet, ""
	for i := range groups {
		send += fmt.Sprintf("SUB p q%d %d\r\n", i, i)
		queues = fmt.Sprintf(" q%d", i) + queues
	}
	c := dial(t, n, send)
	c.Sync()
	p := dialRoute(t, n, wiretest.RouteHandshake("X")+"PONG\r\n")
	for range 3 { // later messages use the cache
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

func TestQueueWeights(t *testing.T) {
	t.Parallel()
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

// TestBounce routes a message to a queue group whose last local member has left. The node withdraws its
// interest first, and then sends the message to another peer or back.
func TestBounce(t *testing.T) {
	t.Parallel()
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
	from.Line() // INFO about Y
	from.Send("HMSG $G p | q1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
	from.Sync()
	other.Want("HMSG $G p | q1 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
	c.Want("HMSG p 2 12 14\r\nNATS/1.0\r\n\r\nhi\r\n")
}

func TestNoRespondersAcrossMesh(t *testing.T) {
	t.Parallel()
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

// TestInterestEndsWithRoute checks that a closed route leaves no interest and no client URL behind.
func TestInterestEndsWithRoute(t *testing.T) {
	t.Parallel()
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

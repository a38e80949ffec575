package node

import (
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

// dialogues are exchanges with a fresh node: the client's input and the complete output. They cover the
// basics; the differential tests in compat have hundreds more.
var dialogues = []struct {
	name string
	send string
	want string
	ends bool
}{
	{"no CONNECT", "PING\r\nSUB a 1\r\nPUB a 2\r\nhi\r\nUNSUB 1\r\nPUB a.* 0\r\n\r\n",
		"PONG\r\n+OK\r\n+OK\r\nMSG a 1 2\r\nhi\r\n+OK\r\n-ERR 'Invalid Publish Subject'\r\n+OK\r\n", false},
	{"bare line feeds", wiretest.ConnectQuiet + "SUB a 1\nPUB a 2\nhi\r\nPING\n", "MSG a 1 2\r\nhi\r\nPONG\r\n", false},
	{"empty line", wiretest.ConnectQuiet + "\r\n", "-ERR 'Unknown Protocol Operation'\r\n", true},
	{"silent close", wiretest.ConnectQuiet + "PUB a x\r\n", "", true},
	{"payload too large", wiretest.ConnectQuiet + "PUB a 1048577\r\n", "-ERR 'Maximum Payload Violation'\r\n", true},
	{"client sends -ERR", wiretest.ConnectQuiet + "-ERR 'x'\r\nPING\r\n", "", true},
	{"bad protocol", `CONNECT {"protocol":7}` + "\r\n", "-ERR 'invalid client protocol'\r\n", true},
	{"no responders without headers", `CONNECT {"no_responders":true}` + "\r\n",
		"-ERR 'no responders requires headers support'\r\n", true},
	{"account", `CONNECT {"account":"A"}` + "\r\n", "-ERR 'Authorization Violation'\r\n", true},
	{"invalid subject", wiretest.ConnectQuiet + "SUB a..b 1\r\nSUB a.> 2\r\nPUB a.b 0\r\n\r\n",
		"-ERR 'Invalid Subject'\r\nMSG a.b 2 0\r\n\r\n", false},
	{"duplicate sid", wiretest.ConnectQuiet + "SUB a 1\r\nSUB b 1\r\nPUB b 0\r\n\r\nPUB a 0\r\n\r\n",
		"MSG a 1 0\r\n\r\n", false},
	{"two sids", wiretest.ConnectQuiet + "SUB a 1\r\nSUB a 2\r\nPUB a 0\r\n\r\nUNSUB 1\r\nPUB a 0\r\n\r\n",
		"MSG a 1 0\r\n\r\nMSG a 2 0\r\n\r\nMSG a 2 0\r\n\r\n", false},
	{"malformed subject matches nothing", wiretest.ConnectQuiet + "SUB > 1\r\nPUB a..b 0\r\n\r\nPUB .a 0\r\n\r\nPUB a. 0\r\n\r\n",
		"", false},
	{"size verbatim", wiretest.ConnectQuiet + "SUB a 1\r\nPUB a 002\r\nhi\r\nPUB\ta  r\t002 \r\nhi\r\n",
		"MSG a 1 002\r\nhi\r\nMSG a 1 r 002\r\nhi\r\n", false},
	{"headers", wiretest.ConnectQuiet + "SUB a 1\r\nHPUB a 12 14\r\nNATS/1.0\r\n\r\nhi\r\nHPUB a 0 2\r\nhi\r\n",
		"HMSG a 1 12 14\r\nNATS/1.0\r\n\r\nhi\r\nMSG a 1 2\r\nhi\r\n", false},
	{"no responders", wiretest.ConnectQuiet + "SUB i 1\r\nPUB nobody i 2\r\nhi\r\n",
		"HMSG i 1 38 38\r\nNATS/1.0 503\r\nNats-Subject: nobody\r\n\r\n\r\n", false},
	{"no responders needs a plain subscription", wiretest.ConnectQuiet + "SUB i q 1\r\nPUB nobody i 2\r\nhi\r\n", "", false},
	{"no echo", `CONNECT {"verbose":false,"echo":false}` + "\r\nSUB a 1\r\nSUB a q 2\r\nPUB a 0\r\n\r\n", "", false},
	{"limit", wiretest.ConnectQuiet + "SUB a 1\r\nUNSUB 1 2\r\nPUB a 1\r\n1\r\nPUB a 1\r\n2\r\nPUB a 1\r\n3\r\nSUB a 1\r\nPUB a 1\r\n4\r\n",
		"MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\nMSG a 1 1\r\n4\r\n", false},
	{"limit counts from SUB", wiretest.ConnectQuiet + "SUB a 1\r\nPUB a 1\r\n1\r\nUNSUB 1 2\r\nPUB a 1\r\n2\r\nPUB a 1\r\n3\r\n",
		"MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\n", false},
	{"limit reached before", wiretest.ConnectQuiet + "SUB a 1\r\nPUB a 1\r\n1\r\nPUB a 1\r\n2\r\nUNSUB 1 2\r\nPUB a 1\r\n3\r\n",
		"MSG a 1 1\r\n1\r\nMSG a 1 1\r\n2\r\n", false},
	{"second CONNECT drops subscriptions", wiretest.ConnectQuiet + "SUB a 1\r\n" + wiretest.ConnectQuiet + "PUB a 0\r\n\r\n", "", false},
	{"second INFO", `CONNECT {"verbose":false,"protocol":1}` + "\r\nSUB _ 1\r\n", "", false},
	{"reserved reply", wiretest.ConnectQuiet + "PUB a _R_.x 0\r\n\r\n",
		"-ERR 'Permissions Violation for Publish with Reply of \"_R_.x\"'\r\n", false},
}

func TestDialogues(t *testing.T) {
	t.Parallel()
	for _, d := range dialogues {
		for _, pieces := range []bool{false, true} {
			name := d.name
			if pieces {
				name += " byte by byte"
			}
			t.Run(name, func(t *testing.T) {
				p := dial(t, startNode(t, Options{}), "")
				if pieces {
					for i := range len(d.send) {
						if _, err := p.Conn.Write([]byte{d.send[i]}); err != nil {
							break // the node may already have closed the connection
						}
					}
				} else {
					p.Send(d.send)
				}
				if d.ends {
					p.WantEnd(d.want)
					return
				}
				p.Want(d.want)
				p.Send("PING\r\n")
				if line := p.Line(); line != "PONG" {
					t.Fatalf("unexpected extra line %q", line)
				}
			})
		}
	}
}

func TestInfoAfterFirstPong(t *testing.T) {
	t.Parallel()
	p := dial(t, startNode(t, Options{}), `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\nPING\r\n")
	p.Want("PONG\r\n")
	if line := p.Line(); !strings.HasPrefix(line, "INFO {") || !strings.Contains(line, `"connect_info":true`) {
		t.Fatalf("got %q, want the second INFO", line)
	}
	p.Want("PONG\r\n")
	p.Sync()
}

// TestInfoComesWithFirstPong checks that the first PONG and the second INFO arrive in one read. Clients treat
// a separate INFO as a cluster update.
func TestInfoComesWithFirstPong(t *testing.T) {
	n := startNode(t, Options{})
	buf := make([]byte, 4096)
	for i := range 200 {
		p := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\n")
		p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		size, err := p.Conn.Read(buf)
		if got := string(buf[:size]); err != nil || !strings.HasPrefix(got, "PONG\r\nINFO {") || !strings.HasSuffix(got, "\r\n") {
			t.Fatalf("client %d got %q (%v), want PONG and INFO", i, got, err)
		}
		p.Conn.Close()
	}
}

func TestAdvertiseReachesConnectedClients(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	notified := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\n")
	notified.Want("PONG\r\n")
	notified.Line()
	tooOld := dial(t, n, wiretest.ConnectQuiet)
	tooOld.Sync()
	tooEarly := dial(t, n, `CONNECT {"verbose":false,"protocol":1}`+"\r\n")
	if err := n.Advertise("broker.example:4333"); err != nil {
		t.Fatal(err)
	}
	if line := notified.Line(); !strings.Contains(line, `"host":"broker.example","port":4333`) {
		t.Errorf("got %q, want the new address", line)
	}
	tooOld.Sync()
	tooEarly.Send("PING\r\n")
	tooEarly.Want("PONG\r\n")
}

func TestHeadersAreStrippedForOldClients(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{})
	old := dial(t, n, `CONNECT {"verbose":false}`+"\r\nSUB a 7\r\n")
	old.Sync()
	p := dial(t, n, wiretest.ConnectQuiet+wiretest.HPub("a rr", "hi", "Foo: Bar"))
	p.Sync()
	old.Want("MSG a 7 rr 2\r\nhi\r\n")
}

func TestLimits(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		opts Options
		send string
		want string
		ends bool
	}{
		{"connections", Options{MaxConnections: -1}, "", "-ERR 'maximum connections exceeded'\r\n", true},
		{"subscriptions", Options{MaxSubscriptions: 1},
			wiretest.ConnectQuiet + "SUB a 1\r\nSUB a 2\r\nUNSUB 1\r\nSUB a 3\r\nPUB a 0\r\n\r\n",
			"-ERR 'maximum subscriptions exceeded'\r\nMSG a 3 0\r\n\r\n", false},
		{"tokens", Options{MaxSubscriptionTokens: 2}, wiretest.ConnectQuiet + "SUB a.b 1\r\nSUB a.b.c 2\r\n",
			"-ERR 'Permissions Violation for Subscription to \"a.b.c\", too many tokens'\r\n", false},
		{"control line", Options{MaxControlLine: 16}, wiretest.ConnectQuiet, "-ERR 'maximum control line exceeded'\r\n", true},
		{"payload", Options{MaxPayload: 3}, wiretest.ConnectQuiet + "SUB a 1\r\nPUB a 3\r\n123\r\nPUB a 4\r\n",
			"MSG a 1 3\r\n123\r\n-ERR 'Maximum Payload Violation'\r\n", true},
		{"headers off", Options{NoHeaders: true}, `CONNECT {"headers":true}` + "\r\nHPUB a 12 12\r\n", "+OK\r\n", true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p := dial(t, startNode(t, test.opts), test.send)
			if test.ends {
				p.WantEnd(test.want)
				return
			}
			p.Want(test.want)
			p.Sync()
		})
	}
}

func TestStaleConnection(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{PingInterval: 20 * time.Millisecond})
	p := dial(t, n, wiretest.ConnectQuiet)
	p.WantEnd("PING\r\nPING\r\n-ERR 'Stale Connection'\r\n")
	wiretest.Eventually(t, "one stale connection is counted", func() bool { return n.Stats().StaleConnections == 1 })
}

func TestAnsweringPingKeepsConnection(t *testing.T) {
	t.Parallel()
	// Allow many outstanding pings, so that a busy CPU cannot make the connection stale.
	const out = 100
	p := dial(t, startNode(t, Options{PingInterval: 10 * time.Millisecond, MaxPingsOut: out}), wiretest.ConnectQuiet)
	for range out + 5 {
		p.Want("PING\r\n")
		p.Send("PONG\r\n")
	}
}

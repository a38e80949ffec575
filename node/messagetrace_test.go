package node

import (
	"bufio"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// TestTraceAtPeers sends traced messages to peers with and without support for tracing.
func TestTraceAtPeers(t *testing.T) {
	t.Parallel()
	const dest, only, hop = "Nats-Trace-Dest: to", "Nats-Trace-Only: 1", "Nats-Trace-Hop: 1"
	routed := func(headers ...string) string { return wiretest.HMsg("$G x", "hi", headers...) }
	for _, tt := range []struct {
		name     string
		old, new string   // a replacement in the peer's handshake
		headers  []string // of the published message
		sent     string   // the message that the peer receives
		why      string   // the error in the trace
	}{
		{"current", "", "", []string{dest}, routed(dest, hop), ""},
		{"only", "", "", []string{dest, only}, routed(dest, only, hop), ""},
		{"old", `"proto":3`, `"proto":2`, []string{dest}, routed(dest, hop), traceUnknown},
		{"old, only", `"proto":3`, `"proto":2`, []string{dest, only}, "", traceOnlyUnknown},
		{"no headers", `"headers":true`, `"headers":false`, []string{dest}, "RMSG $G x 2\r\nhi\r\n", traceUnknown},
		{"no headers, only", `"headers":true`, `"headers":false`, []string{dest, only}, "", traceOnlyUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := new(echoService)
			n := startLone(t, withService(e))
			e.waitReady(t)
			p := dialRoute(t, n, strings.ReplaceAll(wiretest.RouteHandshake("X"), tt.old, tt.new))
			p.Send("PONG\r\nRS+ $G x\r\n")
			wiretest.Eventually(t, "the interest is known", func() bool { return n.Index(GlobalAccount).Subscriptions == 1 })
			readUntil(p, "PING")
			c := dial(t, n, wiretest.ConnectQuiet+wiretest.HPub("x", "hi", tt.headers...))
			c.Sync()
			p.Send("PING\r\n")
			var got strings.Builder
			for line := ""; line != "PONG"; line = p.Line() {
				if line != "" && !strings.HasPrefix(line, "RS+ ") {
					got.WriteString(line + "\r\n")
				}
			}
			if want := strings.ReplaceAll(tt.sent, "\r\n\r\n", "\r\n"); got.String() != want {
				t.Errorf("the peer is sent %q, want %q", got.String(), want)
			}
			e.mu.Lock()
			defer e.mu.Unlock()
			if len(e.traced) != 1 || len(e.traced[0].Events) != 2 || e.traced[0].Hops != 1 {
				text, err := json.Marshal(e.traced)
				t.Fatalf("the trace is %s, %v", text, err)
			}
			if eg := eventOf(t, e.traced[0].Events[1]); eg.Error != tt.why || eg.Name != "X" || eg.Hop != "1" {
				t.Errorf("trace event = %+v", eg)
			}
		})
	}
}

// TestInvalidTraceDestinations checks that trace destinations that a peer might reject are ignored, whether a
// client or a peer sends them.
func TestInvalidTraceDestinations(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	n := startLone(t, withService(e))
	e.waitReady(t)
	p := dialRoute(t, n, wiretest.RouteHandshake("X"))
	p.Send("PONG\r\n")
	readUntil(p, "PING")
	c := dial(t, n, wiretest.ConnectQuiet)
	longest := n.options().MaxControlLine
	for _, dest := range []string{strings.Repeat("a", longest+1), strings.Repeat("a", 1<<19), "a.*", "a b c", "a\tb", "a 0\n\nMSG",
		strings.Repeat("a", longest)} {
		c.Send(wiretest.HPub("x", "", "Nats-Trace-Dest: "+dest))
		p.Send(wiretest.HMsg("$G x", "", "Nats-Trace-Dest: "+dest))
	}
	c.Sync()
	p.Send("PING\r\n")
	readUntil(p, "PONG")
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.traced) != 2 {
		t.Errorf("%d messages are traced, want the last of the client and of the peer", len(e.traced))
	}
}

// TestTraceDestinationPermissions checks that publish permissions apply to every subject that the trace
// destination can be mapped to.
func TestTraceDestinationPermissions(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	n := startNode(t, Options{
		Authenticator: users(t, auth.User{Name: "u", Permissions: allowOnly([]string{"x", "ok.>", "in.*"}, nil)}),
		Accounts: []AccountOptions{{Name: GlobalAccount, Mappings: []Mapping{
			{Subject: "in.*", Destinations: []MappedTo{{Subject: "orders.$1", Weight: 100}}},
			{Subject: "other.*", Destinations: []MappedTo{{Subject: "ok.$1", Weight: 100}}},
			{Subject: "ok.half", Destinations: []MappedTo{{Subject: "orders.half", Weight: 1}}},
			{Subject: "rest", Destinations: []MappedTo{{Subject: "ok.rest", Weight: 99}}},
		}}},
	}, withService(e))
	c := dial(t, n, connectAs("u"))
	for _, tt := range []struct {
		dest    string
		allowed bool
	}{
		{"ok.x", true}, {"orders.x", false}, {"in.x", false}, {"other.x", true}, {"ok.half", false}, {"rest", false},
	} {
		c.Send(wiretest.HPub("x", "", "Nats-Trace-Dest: "+tt.dest))
		if !tt.allowed {
			if got := c.Line(); !strings.HasPrefix(got, "-ERR 'Permissions Violation for Publish to") {
				t.Errorf("a trace to %s leads to %q", tt.dest, got)
			}
		}
		c.Sync()
		e.mu.Lock()
		if got := len(e.traced) == 1; got != tt.allowed {
			t.Errorf("a trace to %s is sent: %v", tt.dest, got)
		}
		e.traced = nil
		e.mu.Unlock()
	}
}

// TestTraceBeforeInfo exchanges traced messages with a peer that has not sent INFO yet.
func TestTraceBeforeInfo(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	n := startLone(t, withService(e))
	e.waitReady(t)
	const header = "Nats-Trace-Dest: to"
	p := dialRoute(t, n, `CONNECT {"headers":true,"name":"X","cluster":"C"}`+"\r\nRS+ $G x\r\n"+wiretest.HMsg("$G x", "", header))
	defer p.Conn.Close()
	wiretest.Eventually(t, "the message is traced", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return len(e.traced) == 1
	})
	dial(t, n, wiretest.ConnectQuiet+wiretest.HPub("x", "", header)).Sync()
}

// TestTraceOnlyLeavesNoPendingReplies traces requests to another account without delivering them.
func TestTraceOnlyLeavesNoPendingReplies(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	accounts := tenants()
	accounts[0].Exports[3].AllowTrace = true // the export list.*
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: accounts}, withService(e))
	service := dial(t, n, connectAs("A")+"SUB help 1\r\nSUB list.* 2\r\n")
	service.Sync()
	c := dial(t, n, connectAs("B"))
	for _, request := range []string{"a.help", "list.1", "list.2"} {
		c.Send(wiretest.HPub(request+" answer", "", "Nats-Trace-Dest: to", "Nats-Trace-Only: true"))
	}
	c.Sync()
	service.Sync()
	e.mu.Lock()
	defer e.mu.Unlock()
	var got []string
	for _, trace := range e.traced {
		var types string
		for _, event := range trace.Events {
			switch event := eventOf(t, event); event.Type {
			case "si":
				types += " " + event.Account
			case "eg":
				types += " " + event.Account + ":" + event.Subscription
			}
		}
		got = append(got, types)
	}
	if want := []string{" A", " A A:list.*", " A A:list.*"}; !slices.Equal(got, want) {
		t.Errorf("traces = %q, want %q", got, want)
	}
	if left := pendingReplies(n); len(left) > 0 {
		t.Errorf("responses are still awaited: %v", left)
	}
}

// TestTraceSampling checks that a share of the messages with a Traceparent header is traced, and that the
// rest are marked as not traced.
func TestTraceSampling(t *testing.T) {
	t.Parallel()
	const messages = 2_000
	e := new(echoService)
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: []AccountOptions{
		{Name: "A", TraceDest: "told", TraceSampling: 10}, {Name: "B", TraceDest: "told"},
	}}, withService(e))
	for account, limit := range map[string]int{"A": messages / 5, "B": messages} {
		c := dial(t, n, connectAs(account)+"SUB x 1\r\n")
		c.Send(strings.Repeat(wiretest.HPub("x", "", "Traceparent: 00-a-b-01"), messages) + "PING\r\n")
		disabled := 0
		for line := ""; line != "PONG"; line = c.Line() {
			if line == "Nats-Trace-Dest: trace disabled" {
				disabled++
			}
		}
		e.mu.Lock()
		traced := len(e.traced)
		e.traced = nil
		e.mu.Unlock()
		if traced == 0 || traced > limit || traced+disabled != messages {
			t.Errorf("%d messages in %s: %d traced, %d marked as disabled", messages, account, traced, disabled)
		}
	}
}

// TestTraceWithoutService checks that a node without a system service ignores trace headers.
func TestTraceWithoutService(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	nc, err := net.Dial("tcp", n.ClusterAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	peer := wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReader(nc)}
	info, err := wire.ParseInfo([]byte(strings.TrimPrefix(peer.Line(), "INFO ")))
	if err != nil {
		t.Fatal(err)
	}
	if proto := info.Proto; proto >= pubsub.TraceProto {
		t.Errorf("the node announces protocol %d, which implies tracing", proto)
	}
	c := dial(t, n, wiretest.ConnectQuiet+"SUB x 1\r\n")
	headers := []string{"Nats-Trace-Dest: to", "Nats-Trace-Only: true"}
	c.Send(wiretest.HPub("x", "hi", headers...))
	c.Want(wiretest.HMsg("x 1", "hi", headers...))
	c.Sync()
}

const (
	traceOnlyUnknown = "Not delivered because remote does not support message tracing"
	traceUnknown     = "Message delivered but remote does not support message tracing so no trace event generated from there"
)

// traceEvent is an event of a trace as tools read it.
type traceEvent struct {
	Type, Name, Hop, Error string
	Account                string `json:"acc"`
	Subscription           string `json:"sub"`
}

func eventOf(t *testing.T, event any) (e traceEvent) {
	t.Helper()
	text, err := json.Marshal(event)
	if err == nil {
		err = json.Unmarshal(text, &e)
	}
	if err != nil {
		t.Fatal(err)
	}
	return e
}

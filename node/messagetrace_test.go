package node

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// TestTraceAtPeers sends messages that are traced to servers of which some do not know how to.
func TestTraceAtPeers(t *testing.T) {
	const block = "NATS/1.0\r\nNats-Trace-Dest: to\r\n"
	with := func(more string) string {
		headers := block + more + "\r\n"
		return fmt.Sprintf("%d %d\r\n%shi\r\n", len(headers), len(headers)+2, headers)
	}
	for _, tt := range []struct {
		name     string
		old, new string // a change to what the peer says of itself
		more     string // headers
		sent     string // to the peer
		why      string // in the trace
	}{
		{"", "", "", "", "HMSG $G x " + with("Nats-Trace-Hop: 1\r\n"), ""},
		{"only", "", "", "Nats-Trace-Only: 1\r\n", "HMSG $G x " + with("Nats-Trace-Only: 1\r\nNats-Trace-Hop: 1\r\n"), ""},
		{"old", `"proto":3`, `"proto":2`, "", "HMSG $G x " + with("Nats-Trace-Hop: 1\r\n"), traceUnknown},
		{"old, only", `"proto":3`, `"proto":2`, "Nats-Trace-Only: 1\r\n", "", traceOnlyUnknown},
		{"no headers", `"headers":true`, `"headers":false`, "", "RMSG $G x 2\r\nhi\r\n", traceUnknown},
		{"no headers, only", `"headers":true`, `"headers":false`, "Nats-Trace-Only: 1\r\n", "", traceOnlyUnknown},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := new(parrot)
			n := startLone(t, withParrot(e))
			e.ready(t)
			p := dialRoute(t, n, strings.ReplaceAll(aRoute("X"), tt.old, tt.new))
			p.Send("PONG\r\nRS+ $G x\r\n")
			wiretest.Eventually(t, "the interest is known", func() bool { return n.Index(GlobalAccount).Subscriptions == 1 })
			for p.Line() != "PING" {
			}
			c := dial(t, n, wiretest.ConnectQuiet+"HPUB x "+with(tt.more))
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
				t.Errorf("the trace tells %+v", eg)
			}
		})
	}
}

// TestTraceDests has a peer and a client ask for traces, at subjects that other peers may not take.
func TestTraceDests(t *testing.T) {
	e := new(parrot)
	n := startLone(t, withParrot(e))
	e.ready(t)
	p := dialRoute(t, n, aRoute("X"))
	p.Send("PONG\r\n")
	for p.Line() != "PING" {
	}
	c := dial(t, n, wiretest.ConnectQuiet)
	longest := n.options().MaxControlLine
	for _, dest := range []string{strings.Repeat("a", longest+1), strings.Repeat("a", 1<<19), "a.*", "a b c", "a\tb", "a 0\n\nMSG",
		strings.Repeat("a", longest)} {
		headers := "NATS/1.0\r\nNats-Trace-Dest: " + dest + "\r\n\r\n"
		size := fmt.Sprintf("x %[1]d %[1]d\r\n", len(headers))
		c.Send("HPUB " + size + headers + "\r\n")
		p.Send("HMSG $G " + size + headers + "\r\n")
	}
	c.Sync()
	p.Send("PING\r\n")
	for p.Line() != "PONG" {
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.traced) != 2 {
		t.Errorf("%d messages are traced, want the last of the client and of the peer", len(e.traced))
	}
}

// TestTraceGoesWhereItsSenderMayPublish has mappings replace the subject that a client wants to be told by. What
// they make of it counts, as for a message.
func TestTraceGoesWhereItsSenderMayPublish(t *testing.T) {
	e := new(parrot)
	n := startNode(t, Options{
		Authenticator: users(t, auth.User{Name: "u", Permissions: only([]string{"x", "ok.>", "in.*"}, nil)}),
		Accounts: []AccountOptions{{Name: GlobalAccount, Mappings: []Mapping{
			{Subject: "in.*", Destinations: []MappedTo{{Subject: "orders.$1", Weight: 100}}},
			{Subject: "other.*", Destinations: []MappedTo{{Subject: "ok.$1", Weight: 100}}},
			{Subject: "ok.half", Destinations: []MappedTo{{Subject: "orders.half", Weight: 1}}},
			{Subject: "rest", Destinations: []MappedTo{{Subject: "ok.rest", Weight: 99}}},
		}}},
	}, withParrot(e))
	c := dial(t, n, as("u"))
	for _, tt := range []struct {
		dest    string
		allowed bool
	}{
		{"ok.x", true}, {"orders.x", false}, {"in.x", false}, {"other.x", true}, {"ok.half", false}, {"rest", false},
	} {
		headers := "NATS/1.0\r\nNats-Trace-Dest: " + tt.dest + "\r\n\r\n"
		c.Send(fmt.Sprintf("HPUB x %[1]d %[1]d\r\n%[2]s\r\n", len(headers), headers))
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

// TestTraceBeforeInfo has a peer send and be sent messages that are traced before it has said who it is.
func TestTraceBeforeInfo(t *testing.T) {
	e := new(parrot)
	n := startLone(t, withParrot(e))
	e.ready(t)
	const message = "x 33 33\r\nNATS/1.0\r\nNats-Trace-Dest: to\r\n\r\n\r\n"
	p := dialRoute(t, n, `CONNECT {"headers":true,"name":"X","cluster":"C"}`+"\r\nRS+ $G x\r\nHMSG $G "+message)
	defer p.Conn.Close()
	wiretest.Eventually(t, "it is traced", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return len(e.traced) == 1
	})
	dial(t, n, wiretest.ConnectQuiet+"HPUB "+message).Sync()
}

// TestTraceLeavesNothing has requests to another account traced, and checks that no answers are awaited for
// what nobody gets.
func TestTraceLeavesNothing(t *testing.T) {
	e := new(parrot)
	accounts := tenants()
	accounts[0].Exports[3].AllowTrace = true // of list.*
	n := startNode(t, Options{Authenticator: byName{}, Accounts: accounts}, withParrot(e))
	service := dial(t, n, as("A")+"SUB help 1\r\nSUB list.* 2\r\n")
	service.Sync()
	c := dial(t, n, as("B"))
	for _, request := range []string{"a.help", "list.1", "list.2"} {
		c.Send("HPUB " + request + " answer 56 56\r\nNATS/1.0\r\nNats-Trace-Dest: to\r\nNats-Trace-Only: true\r\n\r\n\r\n")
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
		t.Errorf("the traces tell %q, want %q", got, want)
	}
	if left := pendingReplies(n); len(left) > 0 {
		t.Errorf("responses are still awaited: %v", left)
	}
}

// TestTraceSampling has some of the messages traced that others trace. Those that are left out say so.
func TestTraceSampling(t *testing.T) {
	const messages = 2_000
	e := new(parrot)
	n := startNode(t, Options{Authenticator: byName{}, Accounts: []AccountOptions{
		{Name: "A", TraceDest: "told", TraceSampling: 10}, {Name: "B", TraceDest: "told"},
	}}, withParrot(e))
	for account, most := range map[string]int{"A": messages / 5, "B": messages} {
		c := dial(t, n, as(account)+"SUB x 1\r\n")
		c.Send(strings.Repeat("HPUB x 36 36\r\nNATS/1.0\r\nTraceparent: 00-a-b-01\r\n\r\n\r\n", messages) + "PING\r\n")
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
		if traced == 0 || traced > most || traced+disabled != messages {
			t.Errorf("of %d messages in %s %d are traced, and %d are not to be", messages, account, traced, disabled)
		}
	}
}

// TestTraceWithoutService checks that a node which cannot tell anything treats all messages alike.
func TestTraceWithoutService(t *testing.T) {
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
		t.Errorf("it tells peers that it speaks version %d", proto)
	}
	c := dial(t, n, wiretest.ConnectQuiet+"SUB x 1\r\n")
	const message = "x %s56 58\r\nNATS/1.0\r\nNats-Trace-Dest: to\r\nNats-Trace-Only: true\r\n\r\nhi\r\n"
	c.Send("HPUB " + fmt.Sprintf(message, ""))
	c.Want("HMSG " + fmt.Sprintf(message, "1 "))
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

package system_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/monitor"
	"shoal/node/system"
)

const testTimeout = 30 * time.Second

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// source is a minimal [monitor.Source].
type source struct {
	monitor.Source
	node *node.Node
}

func (s source) Node() *node.Node       { return s.node }
func (s source) Started() bool          { return true }
func (s source) Healthy() error         { return nil }
func (s source) Complete(*monitor.Varz) {}

// start runs a node with account A and a system user. It has a route to peer, unless peer is nil.
func start(t *testing.T, name string, peer *node.Node, reload func(context.Context) error) *node.Node {
	t.Helper()
	users, err := auth.New(auth.Config{Users: []auth.User{
		{Name: "sys", Password: "s", Account: node.SystemAccount},
		{Name: "a", Password: "p", Account: "A", Permissions: &auth.Permissions{
			Publish: auth.SubjectRules{Allow: []string{">"}, Deny: []string{"no"}}, Responses: &auth.ResponseRule{Max: 2},
		}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	opts := node.Options{
		ServerName: name, Host: "127.0.0.1", Port: node.RandomPort, Authenticator: users, Tags: []string{"blue"}, Metadata: map[string]string{"owner": "ops"},
		Accounts: []node.AccountOptions{{Name: "A", Imports: []node.Import{
			{Account: node.SystemAccount, Subject: "$SYS.DEBUG.SUBSCRIBERS", Service: true, To: "count"},
			{Account: node.SystemAccount, Subject: "$SYS.REQ.ACCOUNT.A.STATZ", Service: true, To: "stats"},
		}}},
		Cluster: node.ClusterOptions{Name: "C", Host: "127.0.0.1", Port: node.RandomPort, NoGossip: true},
	}
	if peer != nil {
		opts.Cluster.Routes = []*url.URL{{Scheme: "nats", Host: peer.ClusterAddr().String()}}
	}
	n, err := node.New(opts)
	if err != nil {
		t.Fatal(err)
	}
	system.New(n, monitor.New(source{node: n}), reload, slog.New(slog.DiscardHandler))
	if err := n.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
		defer cancel()
		if err := n.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	return n
}

func connect(t *testing.T, n *node.Node, user, password string, more ...nats.Option) *nats.Conn {
	t.Helper()
	options := append(more, nats.UserInfo(user, password), nats.Name("test"), nats.NoReconnect(), nats.Timeout(testTimeout))
	nc, err := nats.Connect(n.ClientURL(), options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// response is the decoded envelope of a response.
type response struct {
	Server struct {
		Name, ID string
		Tags     []string
		Metadata map[string]string
		Seq      uint64
	}
	Data  json.RawMessage
	Error *struct {
		Code        int
		Description string
	}
}

// gather sends a request and returns the responses of the given number of servers, keyed by server name.
func gather(t *testing.T, nc *nats.Conn, subject, body string, servers int) map[string]response {
	t.Helper()
	inbox := nats.NewInbox()
	sub, err := nc.SubscribeSync(inbox)
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Unsubscribe()
	if err := nc.PublishRequest(subject, inbox, []byte(body)); err != nil {
		t.Fatal(err)
	}
	got := make(map[string]response)
	for len(got) < servers {
		m, err := sub.NextMsg(testTimeout)
		if err != nil {
			t.Fatalf("%s %s: %v after %v", subject, body, err, got)
		}
		var a response
		if err := json.Unmarshal(m.Data, &a); err != nil {
			t.Fatalf("%s %s: %v in %q %v", subject, body, err, m.Data, m.Header)
		}
		got[a.Server.Name] = a
	}
	return got
}

// eventually polls until ok reports true, and fails after testTimeout.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not reached: %s", what)
		}
	}
}

// startPair starts two nodes and waits until both respond to system requests.
func startPair(t *testing.T) (one, two *node.Node, nc *nats.Conn) {
	t.Helper()
	one = start(t, "one", nil, nil)
	two = start(t, "two", one, nil)
	nc = connect(t, one, "sys", "s")
	eventually(t, "both answer", func() bool {
		inbox := nats.NewInbox()
		sub, err := nc.SubscribeSync(inbox)
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Unsubscribe()
		nc.PublishRequest("$SYS.REQ.SERVER.PING.IDZ", inbox, nil)
		if _, err := sub.NextMsg(time.Second); err != nil {
			return false
		}
		_, err = sub.NextMsg(100 * time.Millisecond)
		return err == nil
	})
	return one, two, nc
}

func TestEvents(t *testing.T) {
	_, two, nc := startPair(t)
	received := make(chan *nats.Msg, 1000)
	if _, err := nc.ChanSubscribe("$SYS.>", received); err != nil {
		t.Fatal(err)
	}
	// Interest arrives in order, so the peer knows "$SYS.>" once it knows "ready". No client of account A may
	// connect before that, because its events could be mistaken for the ones below.
	if _, err := nc.Subscribe("ready", func(m *nats.Msg) { m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	other := connect(t, two, "sys", "s")
	eventually(t, "the other server knows the subscriptions", func() bool {
		_, err := other.Request("ready", nil, time.Second)
		return err == nil
	})
	next := func(subject string) (event struct {
		Type   string
		ID     string
		Server struct{ Name string }
		Name   string
		Client struct {
			ID                          uint64
			Acc, User, Name, Host, Kind string
			ClientType                  string `json:"client_type"`
			Start, Stop                 time.Time
		}
		Sent, Received struct{ Msgs, Bytes uint64 }
		Reason         string
		Conns          int
		Statsz         struct{ Connections int }
	}) {
		t.Helper()
		for deadline := time.After(testTimeout); ; {
			select {
			case m := <-received:
				if m.Subject != subject {
					continue
				}
				if err := json.Unmarshal(m.Data, &event); err != nil {
					t.Fatal(err)
				}
				return event
			case <-deadline:
				t.Fatalf("%s was not received", subject)
			}
		}
	}
	for _, n := range []*node.Node{two} {
		next("$SYS.SERVER." + n.ID() + ".STATSZ")
	}
	a := connect(t, two, "a", "p")
	e := next("$SYS.ACCOUNT.A.CONNECT")
	if c := e.Client; e.Type != "io.nats.server.advisory.v1.client_connect" || c.User != "a" || c.Acc != "A" || c.Name != "test" ||
		c.Kind != "Client" || c.ClientType != "nats" || c.Start.IsZero() || !c.Stop.IsZero() || e.Server.Name != "two" {
		t.Errorf("connected: %+v", e)
	}
	if got := next("$SYS.ACCOUNT.A.SERVER.CONNS"); got.Conns != 1 || got.Type != "io.nats.server.advisory.v1.account_connections" {
		t.Errorf("number of clients: %+v", got)
	}
	a.Publish("x", []byte("hello"))
	a.Close()
	e = next("$SYS.ACCOUNT.A.DISCONNECT")
	if e.Type != "io.nats.server.advisory.v1.client_disconnect" || e.Sent.Msgs != 1 || e.Sent.Bytes != 5 || e.Reason != "Client Closed" ||
		e.Client.Stop.IsZero() {
		t.Errorf("disconnected: %+v", e)
	}
	if got := next("$SYS.ACCOUNT.A.SERVER.CONNS"); got.Conns != 0 {
		t.Errorf("number of clients: %+v", got)
	}
	if _, err := nats.Connect(two.ClientURL(), nats.UserInfo("eve", "x"), nats.Timeout(testTimeout)); err == nil {
		t.Error("eve was let in")
	}
	e = next("$SYS.SERVER." + two.ID() + ".CLIENT.AUTH.ERR")
	if e.Client.User != "eve" || e.Reason != "Authentication Failure" {
		t.Errorf("refused: %+v", e)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if err := two.LameDuck(ctx); err != nil {
		t.Fatal(err)
	}
	if got := next("$SYS.SERVER." + two.ID() + ".LAMEDUCK"); got.Name != "two" {
		t.Errorf("lame duck: %+v", got)
	}
	if got := next("$SYS.SERVER." + two.ID() + ".SHUTDOWN"); got.Name != "two" {
		t.Errorf("shutdown: %+v", got)
	}
}

// TestMessageTrace traces a message across a route.
func TestMessageTrace(t *testing.T) {
	one, two, _ := startPair(t)
	receiver, sender := connect(t, one, "a", "p"), connect(t, two, "a", "p")
	if _, err := receiver.Subscribe("x.*", func(m *nats.Msg) { t.Errorf("%s is delivered", m.Subject) }); err != nil {
		t.Fatal(err)
	}
	traces, err := sender.SubscribeSync("to")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := receiver.Subscribe("ready", func(m *nats.Msg) { m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the other server knows of the subscriptions", func() bool {
		_, err := sender.Request("ready", nil, time.Second)
		return err == nil
	})
	for encoding, decode := range map[string]func(io.Reader) (io.Reader, error){
		"":     func(r io.Reader) (io.Reader, error) { return r, nil },
		"gzip": func(r io.Reader) (io.Reader, error) { return gzip.NewReader(r) },
		"s2":   func(r io.Reader) (io.Reader, error) { return s2.NewReader(r), nil },
	} {
		message := &nats.Msg{Subject: "x.y", Header: nats.Header{"Nats-Trace-Dest": {"to"}, "Nats-Trace-Only": {"true"}}}
		if encoding != "" {
			message.Header.Set("Accept-Encoding", encoding)
		}
		if err := sender.PublishMsg(message); err != nil {
			t.Fatal(err)
		}
		got := make(map[string]string)
		for range 2 {
			m, err := traces.NextMsg(testTimeout)
			if err != nil {
				t.Fatal(err)
			}
			r, err := decode(bytes.NewReader(m.Data))
			if err != nil {
				t.Fatal(err)
			}
			var trace struct {
				Server struct{ Name string }
				Hops   int
				Events []struct{ Type, Name, Hop, Sub string }
			}
			if err := json.NewDecoder(r).Decode(&trace); err != nil {
				t.Fatalf("%q: %v", encoding, err)
			}
			got[trace.Server.Name] = fmt.Sprint(trace.Hops, trace.Events)
		}
		if got["two"] != "1 [{in test  } {eg one 1 }]" || got["one"] != "0 [{in two  } {eg test  x.*}]" {
			t.Errorf("%q: the traces are %v", encoding, got)
		}
	}
}

package node

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

// echoService is a system service that echoes requests and records events.
type echoService struct {
	client   *SystemClient
	requests atomic.Int64
	block    chan struct{} // if not nil, delays responses until it is closed

	mu     sync.Mutex // guards events and traced
	events []string
	traced []*MessageTrace
}

func (e *echoService) Serve(ctx context.Context) {
	answer := func(m *SystemMessage) {
		e.requests.Add(1)
		if e.block != nil {
			<-e.block
		}
		e.client.Publish(m.Reply, m.Header, func() []byte { return m.Payload })
	}
	e.client.Subscribe("$SYS.REQ.ECHO", false, answer)
	e.client.Subscribe("$SYS.REQ.ACCOUNT.*.*", false, answer)
	e.client.Subscribe("$SYS.REQ.HERE", true, answer)
	<-ctx.Done()
	e.client.Publish("$SYS.LAST", nil, func() []byte { return []byte("bye") })
}

func (e *echoService) UserInfo(a Asker) []byte {
	return fmt.Appendf(nil, "%s of %s", a.User, a.Account)
}

func (e *echoService) Connected(account string, about func() Connection)    { e.record("+", about()) }
func (e *echoService) Disconnected(account string, about func() Connection) { e.record("-", about()) }
func (e *echoService) Refused(about func() Connection)                      { e.record("!", about()) }
func (e *echoService) EnteringLameDuck()                                    { e.record("lame", Connection{}) }
func (e *echoService) ShuttingDown()                                        { e.record("end", Connection{}) }

func (e *echoService) Traced(account, subject string, t *MessageTrace) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.traced = append(e.traced, t)
}

func (e *echoService) record(what string, c Connection) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.events = append(e.events, strings.TrimSpace(what+" "+c.User+" "+c.Account+" "+c.Reason))
}

// withService attaches e to a node.
func withService(e *echoService) func(*Node) {
	return func(n *Node) { e.client = n.Attach(e) }
}

func (e *echoService) waitReady(t *testing.T) {
	wiretest.Eventually(t, "the service subscribes", func() bool { return e.client.State().NumSubscriptions == 3 })
}

func TestSystemRequests(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: tenants()}, withService(e))
	e.waitReady(t)
	for _, tt := range []struct{ user, send, want string }{
		{"$SYS", "PUB $SYS.REQ.ECHO in 2\r\nhi\r\n", "MSG in 1 2\r\nhi\r\n"},
		{"$SYS", "PUB $SYS.REQ.ECHO in 0\r\n\r\n", "MSG in 1 0\r\n\r\n"},
		{"$SYS", wiretest.HPub("$SYS.REQ.ECHO in", "hi", "A: b"), wiretest.HMsg("in 1", "hi", "A: b")},
		{"$SYS", "PUB $SYS.REQ.HERE in 2\r\nhi\r\n", "MSG in 1 2\r\nhi\r\n"},
		{"$SYS", "PUB $SYS.REQ.USER.INFO in 0\r\n\r\n", wiretest.Msg("in", "1", "$SYS of $SYS")},
		{"A", "PUB $SYS.REQ.USER.INFO in 0\r\n\r\n", wiretest.Msg("in", "1", "A of A")},
		{"$G", "PUB $SYS.REQ.USER.INFO in 0\r\n\r\n", wiretest.Msg("in", "1", "$G of $G")},
		{"A", "PUB $SYS.REQ.ECHO in 2\r\nhi\r\n", noResponders("in 1", "$SYS.REQ.ECHO")},
		{"A", "PUB $SYS.REQ.USER.INFO 0\r\n\r\n", ""},
	} {
		p := dial(t, n, connectAs(tt.user)+"SUB in 1\r\n"+tt.send)
		p.Want(tt.want)
		p.Sync()
	}
	if got := n.Stats().Subscriptions; got != 9 {
		t.Errorf("%d subscriptions are counted, want those of the 9 clients", got)
	}
}

// TestOversizedResponseKeepsRoute checks that a system message above the route's payload limit is not sent.
func TestOversizedResponseKeepsRoute(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	n := startPeer(t, "n", ClusterOptions{Name: "C"}, nil, withService(e))
	e.waitReady(t)
	p := dialRoute(t, n, wiretest.RouteHandshake("X")+"PONG\r\nRS+ $SYS long\r\nPING\r\n")
	readUntil(p, "PONG")
	if e.client.Publish("long", nil, func() []byte { return make([]byte, pubsub.MaxRoutedPayload+1) }) {
		t.Error("the oversized message was sent")
	}
	if !e.client.Publish("long", nil, func() []byte { return []byte("hi") }) {
		t.Error("the small message was not sent")
	}
	for line := p.Line(); line != "RMSG $SYS long 2"; line = p.Line() {
		if strings.HasPrefix(line, "RMSG $SYS long") {
			t.Fatalf("got %q", line)
		}
	}
}

// TestSystemImports checks that an account can query only itself. The service reads the account from the
// subject.
func TestSystemImports(t *testing.T) {
	t.Parallel()
	var subjects atomic.Value
	e := new(echoService)
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: tenants()}, withService(e))
	e.waitReady(t)
	e.client.Subscribe("$SYS.REQ.ACCOUNT.>", true, func(m *SystemMessage) { subjects.Store(m.Subject) })
	for subject, want := range map[string]string{
		"$SYS.REQ.ACCOUNT.PING.CONNZ": "$SYS.REQ.ACCOUNT.A.CONNZ",
		"$SYS.REQ.SERVER.PING.CONNZ":  "$SYS.REQ.ACCOUNT.A.CONNZ",
		"$SYS.REQ.ACCOUNT.PING.STATZ": "$SYS.REQ.ACCOUNT.A.STATZ",
	} {
		p := dial(t, n, connectAs("A")+"SUB in 1\r\nPUB "+subject+" in 2\r\nhi\r\n")
		if line := p.Line(); !strings.HasPrefix(line, "HMSG in 1 ") {
			t.Errorf("%s: got %q", subject, line)
		}
		wiretest.Eventually(t, subject, func() bool { return subjects.Load() == want })
	}
}

func TestSystemAcrossNodes(t *testing.T) {
	t.Parallel()
	e, f := new(echoService), new(echoService)
	opts := Options{Authenticator: accountPerUser{}, Accounts: tenants()}
	opts.Cluster = ClusterOptions{Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true}
	n := startNode(t, opts, withService(e))
	opts.Cluster.Routes = []*url.URL{{Scheme: "nats", Host: n.ClusterAddr().String()}}
	m := startNode(t, opts, withService(f))
	e.waitReady(t)
	f.waitReady(t)
	p := dial(t, n, connectAs("$SYS")+"SUB in.* 1\r\nSUB $SYS.LAST 2\r\n")
	wiretest.Eventually(t, "both answer", func() bool {
		p.Send("PUB $SYS.REQ.ECHO in.x 1\r\n.\r\nPING\r\n")
		readUntil(p, "PONG")
		return e.requests.Load() > 0 && f.requests.Load() > 0
	})
	if sids := n.Index(SystemAccount).Subscriptions; sids != 3+2+2 { // the local service, the peer's service, and p
		t.Errorf("got %d subscriptions, want 7 without the peer's local one", sids)
	}
	p = dial(t, n, connectAs("$SYS")+"SUB at 1\r\nSUB $SYS.LAST 2\r\nPUB $SYS.REQ.HERE at 1\r\n.\r\n")
	p.Want("MSG at 1 1\r\n.\r\n")
	wiretest.Eventually(t, "the peer knows of the interest", func() bool { return f.client.HasInterest("$SYS.LAST") })
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Timeout)
	defer cancel()
	if err := m.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	p.Want("MSG $SYS.LAST 2 3\r\nbye\r\n")
}

// TestSystemOverload checks that requests to a blocked service are dropped without stalling the publisher.
func TestSystemOverload(t *testing.T) {
	t.Parallel()
	e := &echoService{block: make(chan struct{})}
	n := startNode(t, Options{Authenticator: accountPerUser{}, MaxPending: 1 << 20}, withService(e))
	e.waitReady(t)
	p := dial(t, n, connectAs("$SYS"))
	payload := strings.Repeat("x", 1000)
	start := time.Now()
	for range 100 {
		p.Send(strings.Repeat("PUB $SYS.REQ.ECHO nobody 1000\r\n"+payload+"\r\n", 100))
	}
	p.Sync()
	if waiting := e.client.State().Pending; waiting > 2<<20 {
		t.Errorf("%d bytes are pending", waiting)
	}
	if n.Stats().StalledClients > 0 || n.Stats().SlowConsumers > 0 {
		t.Errorf("after %v: %+v", time.Since(start), n.Stats())
	}
	close(e.block)
	wiretest.Eventually(t, "the queued requests are handled", func() bool { return e.requests.Load() > 0 && e.client.State().Pending == 0 })
	if e.requests.Load() == 10000 {
		t.Error("nothing was dropped")
	}
}

func TestSystemEvents(t *testing.T) {
	t.Parallel()
	e := new(echoService)
	users, err := auth.New(auth.Config{Users: []auth.User{{Name: "A", Password: "p", Account: "A"}}})
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{Authenticator: users, Accounts: tenants(), LameDuckDuration: 2, LameDuckGrace: 1}, withService(e))
	wantEvent := func(want string) {
		t.Helper()
		wiretest.Eventually(t, want, func() bool {
			e.mu.Lock()
			defer e.mu.Unlock()
			return len(e.events) > 0 && e.events[0] == want
		})
		e.mu.Lock()
		defer e.mu.Unlock()
		e.events = e.events[1:]
	}
	p := dial(t, n, connectAs("A"))
	p.Sync()
	wantEvent("+ A A")
	p.Send(connectAs("A")) // a repeated login causes no event
	p.Sync()
	p.Conn.Close()
	wantEvent("- A A Client Closed")
	dial(t, n, connectAs("B")).WantEnd("-ERR 'Authorization Violation'\r\n")
	wantEvent("! B $G Authentication Failure")
	p = dial(t, n, connectAs("A"))
	p.Sync()
	wantEvent("+ A A")
	kicked := connections(n, ConnectionOpen)[0].ID
	if n.Disconnect(kicked+1) == nil || n.SendAway(kicked+1) == nil {
		t.Error("no error for an unknown client")
	}
	if err := n.Disconnect(kicked); err != nil {
		t.Fatal(err)
	}
	wantEvent("- A A Kicked")
	p = dial(t, n, strings.Replace(connectAs("A"), "{", `{"protocol":1,`, 1))
	p.Sync()
	wantEvent("+ A A")
	p.WantInfo(func([]string, bool) bool { return true })
	if err := n.SendAway(connections(n, ConnectionOpen)[0].ID); err != nil {
		t.Fatal(err)
	}
	p.WantInfo(func(_ []string, lameDuck bool) bool { return lameDuck })
	if err := n.LameDuck(context.Background()); err != nil {
		t.Fatal(err)
	}
	wantEvent("lame")
	slices.Sort(e.events) // the two events may come in either order
	if want := []string{"- A A Server Shutdown", "end"}; !slices.Equal(e.events, want) {
		t.Errorf("events = %q, want %q", e.events, want)
	}
}

func TestSubscribers(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{Authenticator: accountPerUser{}, Accounts: tenants()})
	if _, ok := n.Subscribers("A", "x", ""); ok {
		t.Error("got a count for an account without clients")
	}
	dial(t, n, connectAs("A")+"SUB a.* 1\r\nSUB a.b 2\r\nSUB a.b q 3\r\nSUB a.> q 4\r\n").Sync()
	dial(t, n, connectAs("B")+"SUB > 1\r\n").Sync()
	for _, tt := range []struct {
		subject, queue string
		want           int
	}{
		{"a.b", "", 4}, {"a.c", "", 2}, {"a.b.c", "", 1}, {"x", "", 0}, {"a.b", "q", 2}, {"a.*", "", 3}, {"a.>", "", 4}, {">", "q", 2},
	} {
		if got, ok := n.Subscribers("A", tt.subject, tt.queue); !ok || got != tt.want {
			t.Errorf("%s %s: got %d, want %d", tt.subject, tt.queue, got, tt.want)
		}
	}
}

func TestSystemExports(t *testing.T) {
	t.Parallel()
	for subject, ok := range map[string]bool{
		"$SYS.REQ.ACCOUNT.A.CONNZ":   true,
		"$SYS.REQ.ACCOUNT.A.STATZ":   true,
		"$SYS.DEBUG.SUBSCRIBERS":     true,
		"$SYS.REQ.ACCOUNT.B.CONNZ":   false,
		"$SYS.REQ.ACCOUNT.*.STATZ":   false,
		"$SYS.REQ.ACCOUNT.A.INFO":    false,
		"$SYS.REQ.SERVER.PING.VARZ":  false,
		"$SYS.REQ.SERVER.PING.CONNZ": false,
	} {
		im := Import{Account: SystemAccount, Subject: subject, Service: true}
		if _, err := New(Options{Accounts: []AccountOptions{{Name: "A", Imports: []Import{im}}, {Name: "B"}}}); (err == nil) != ok {
			t.Errorf("import of %s: %v", subject, err)
		}
	}
}

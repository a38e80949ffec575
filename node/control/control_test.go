package control

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/httpapi"
	"shoal/node/jetstream"
	"shoal/node/monitor"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out: " + what)
		}
	}
}

// testPage is a node and a page that talks to it.
type testPage struct {
	monitor.Source // the operations need only Node
	t              *testing.T
	node           *node.Node
	control        *Server
	web            *httptest.Server
	log            *os.File
	token          string
	upgrades       atomic.Int32
}

func (p *testPage) Node() *node.Node { return p.node }

func start(t *testing.T, o node.Options) *testPage {
	o.Host, o.Port, o.AuthTimeout = "127.0.0.1", node.RandomPort, time.Minute
	p := &testPage{t: t, node: must(node.New(o)), log: must(os.Create(t.TempDir() + "/log"))}
	p.control = New(Options{
		Node: p.node, Monitor: monitor.New(p), Log: slog.New(slog.NewTextHandler(p.log, nil)),
		Policy:      func() httpapi.Policy { return httpapi.Policy{} },
		Upgrade:     func(context.Context, string) (string, error) { return fmt.Sprint("upgrade ", p.upgrades.Add(1)), nil },
		LastUpgrade: func() (int, string, error) { return int(p.upgrades.Load()), "earlier result", nil },
		Balance:     func(_ context.Context, dryRun bool) (string, error) { return fmt.Sprint("dry run: ", dryRun), nil },
	})
	must(0, p.node.Start(context.Background()))
	p.web = httptest.NewServer(p.control.Handler(http.NotFoundHandler()))
	p.web.Client().Timeout = time.Minute
	t.Cleanup(func() {
		must(0, p.node.Shutdown(context.Background()))
		p.web.Close()
		p.log.Close()
	})
	return p
}

// post starts an operation. Headers are pairs of names and values.
func (p *testPage) post(name string, a arguments, headers ...string) *http.Response {
	r := must(http.NewRequest("POST", p.web.URL+pathPrefix+name, bytes.NewReader(must(json.Marshal(a)))))
	for pair := range slices.Chunk(append([]string{"Content-Type", "application/json", tokenHeader, p.token}, headers...), 2) {
		r.Header.Set(pair[0], pair[1])
	}
	r.Host = r.Header.Get("Host")
	response := must(p.web.Client().Do(r))
	p.t.Cleanup(func() { response.Body.Close() })
	return response
}

func (p *testPage) want(r *http.Response, status int, part string) []byte {
	p.t.Helper()
	body := must(io.ReadAll(r.Body))
	if r.StatusCode != status || !bytes.Contains(body, []byte(part)) {
		p.t.Errorf("%s %v: %d %s, want %d with %s", r.Request.URL.Path, r.Request.Header, r.StatusCode, body, status, part)
	}
	return body
}

func (p *testPage) logIn(user string) {
	must(0, json.Unmarshal(p.want(p.post("login", arguments{User: user, Password: "secret"}), 200, ""), &p.token))
}

func (p *testPage) connect() *nats.Conn {
	nc := must(nats.Connect(p.node.ClientURL(), nats.Name("billing"), nats.NoReconnect(), nats.Timeout(time.Minute)))
	p.t.Cleanup(nc.Close)
	return nc
}

// users returns an authenticator with the given user, one with all rights and several without them.
func users(u auth.User) node.Authenticator {
	allow := func(s string) *auth.Permissions {
		return &auth.Permissions{Publish: auth.SubjectRules{Allow: []string{s}}}
	}
	return must(auth.New(auth.Config{NoAuthUser: "app", Users: []auth.User{
		u,
		{Name: "root", Password: "secret", Account: node.SystemAccount, Permissions: allow(">")},
		{Name: "app", Password: "secret"},
		{Name: "viewer", Password: "secret", Account: node.SystemAccount, Permissions: allow("$SYS.REQ.SERVER.PING")},
		{Name: "web", Password: "secret", Account: node.SystemAccount, ConnectionTypes: []string{"WEBSOCKET"}},
	}}))
}

var ops = auth.User{Name: "ops", Password: "secret", Account: node.SystemAccount}

func TestWithoutUsers(t *testing.T) {
	p := start(t, node.Options{})
	p.want(p.post("plan", arguments{}, "Origin", p.web.URL, "Sec-Fetch-Site", "same-origin"), 200, "dry run: true")
	for _, headers := range [][]string{
		{"Content-Type", "text/plain"},
		{"Origin", "http://localhost:1"},
		{"Sec-Fetch-Site", "same-site"},
		{"Host", "evil.example"},
		{"X-Forwarded-For", "192.0.2.1"},
		{"Origin", "https://proxy.example", "Sec-Fetch-Site", "same-origin"},
	} {
		p.want(p.post("balance", arguments{}, headers...), 403, "")
	}
	p.want(p.post("session", arguments{}, "Via", "proxy"), 200, "--sys_user")
	p.want(must(p.web.Client().Get(p.web.URL+pathPrefix+"balance")), 405, "")
	p.want(p.post("watch", arguments{Account: "$G", Subject: "a b"}), 400, "not a subject")
	p.want(p.post("watch", arguments{Account: "X", Subject: "a"}), 404, "no account")
	p.want(p.post("drain", arguments{Server: "gone"}), 404, "not in the cluster")
	p.want(p.post("drain", arguments{Server: p.node.ID()}), 409, "shoal drain --force")

	for _, want := range []string{"upgrade 1", "earlier result"} { // a repeated request does not upgrade again
		p.want(p.post("upgrade", arguments{Server: p.node.ID()}), 200, want)
	}

	var last *http.Response
	for range maxWatchers {
		last = p.post("watch", arguments{Account: "$G", Subject: ">"})
	}
	p.want(p.post("watch", arguments{Account: "$G", Subject: ">"}), 429, "too many")
	must(0, p.node.Shutdown(t.Context()))
	p.want(last, 200, "has stopped")
}

func TestLogin(t *testing.T) {
	p := start(t, node.Options{Authenticator: users(ops)})
	for name, op := range operations {
		if !op.public {
			p.want(p.post(name, arguments{}, tokenHeader, "guess"), 403, "log in")
		}
	}
	for user, password := range map[string]string{"": "", "ops": "wrong", "app": "secret", "viewer": "secret", "web": "secret"} {
		p.want(p.post("login", arguments{User: user, Password: password}), 403, "password is wrong")
	}
	must(0, p.node.Drain(t.Context(), true))
	p.logIn("root")
	p.want(p.post("undrain", arguments{Server: p.node.ID()}), 200, "accepts clients")
	if p.control.sessions.get(p.token, time.Now().Add(sessionLifetime)) != nil {
		t.Error("the login does not expire")
	}
	log := string(must(os.ReadFile(p.log.Name())))
	if !strings.Contains(log, "take back "+p.node.Name()+`" by=root addr=127.0.0.1:`) || strings.Contains(log, "secret") || strings.Contains(log, p.token) {
		t.Errorf("the log has\n%s", log)
	}

	successor := start(t, node.Options{Authenticator: users(ops)})
	successor.control.InheritLogins(p.control.Logins())
	p.want(successor.post("session", arguments{}, tokenHeader, p.token), 200, `"user":"root"`)
	p.want(p.post("logout", arguments{}), 200, "")
	p.want(p.post("plan", arguments{}), 403, "log in")

	var throttled atomic.Bool
	eventually(t, "guesses are throttled", func() bool {
		var wg sync.WaitGroup
		for range 40 {
			wg.Go(func() {
				throttled.CompareAndSwap(false, p.post("login", arguments{User: "ops", Password: rand.Text()}).StatusCode == 429)
			})
		}
		wg.Wait()
		return throttled.Load()
	})
}

func TestReloadEndsLogin(t *testing.T) {
	for _, changed := range []auth.User{
		{Name: "other", Password: "secret", Account: node.SystemAccount},
		{Name: "ops", Password: "new", Account: node.SystemAccount},
		{Name: "ops", Password: "secret"},
	} {
		p := start(t, node.Options{Authenticator: users(ops)})
		p.logIn("ops")
		watching := p.post("watch", arguments{Account: "$G", Subject: ">"})
		o := p.node.Options()
		o.Authenticator = users(changed)
		must(0, p.node.Reload(t.Context(), o))
		p.want(p.post("plan", arguments{}), 403, "log in")
		p.want(watching, 200, "log in")
	}
}

// TestPeer works with the clients of another server.
func TestPeer(t *testing.T) {
	cluster := node.ClusterOptions{Name: "c", Host: "127.0.0.1", Port: node.RandomPort, NoGossip: true}
	p := start(t, node.Options{ServerName: "here", Cluster: cluster})
	cluster.Routes = []*url.URL{{Scheme: "nats", Host: p.node.ClusterAddr().String()}}
	peer := start(t, node.Options{ServerName: "there", Cluster: cluster})
	p.connect().Close()
	nc := peer.connect()
	must(nc.QueueSubscribeSync("orders.*", "workers"))
	must(0, nc.Flush())
	client := arguments{Server: peer.node.ID(), CID: must(nc.GetClientID())}
	awaitDetail := func(part string) {
		eventually(t, part, func() bool { return bytes.Contains(must(io.ReadAll(p.post("connection", client).Body)), []byte(part)) })
	}
	awaitDetail(`"subject":"orders.*","queue":"workers"`)
	awaitDetail(`"earlier":[{"server":"here"`)

	batches := json.NewDecoder(p.post("watch", arguments{Account: "$G", Subject: "news.>"}).Body)
	var b batch
	eventually(t, "some messages are shown and the others counted", func() bool {
		for range 3 * maxBatch {
			must(0, nc.Publish("news.today", []byte(strings.Repeat("€", 1000))))
		}
		must(0, batches.Decode(&b))
		return b.Skipped > 0 && len(b.Messages) > 0
	})
	if m := b.Messages[0]; m.Size != 3000 || !m.Cut || m.Data == nil || len(*m.Data) > maxPreview {
		t.Errorf("got %+v", m)
	}

	p.want(p.post("disconnect", client), 200, "closed")
	awaitDetail(`"reason":"Kicked"`)
	for _, name := range []string{"drain", "undrain"} {
		p.want(p.post(name, client), 200, "there")
		s := p.control.opts.Monitor.Overview(t.Context(), false)[1]
		if want := name == "drain"; peer.node.Draining() != want || s.Stats != nil && (s.State == "draining") != want {
			t.Errorf("after %s: %+v", name, s)
		}
	}
}

func TestLastMessages(t *testing.T) {
	p := start(t, node.Options{JetStream: jetstream.Options{Enabled: true, StoreDir: t.TempDir()}})
	<-p.node.JetStream().Started()
	js := must(p.connect().JetStream(nats.MaxWait(time.Minute)))
	must(js.AddStream(&nats.StreamConfig{Name: "S", Subjects: []string{"s.*"}, Storage: nats.MemoryStorage, MaxMsgsPerSubject: 1}))
	for _, tt := range []struct{ subjects, want string }{
		{"", "[]"},
		{"ab", "[2 1]"},
		{strings.Repeat("c", 98), "[100 2 1]"},
		{"defghijk", "[108 107 106 105 104 103 102 101 100 2]"},
	} {
		for _, token := range tt.subjects {
			must(js.Publish("s."+string(token), nil))
		}
		var tail streamTail
		must(0, json.Unmarshal(p.want(p.post("messages", arguments{Account: "$G", Stream: "S"}), 200, "s.*"), &tail))
		var got []uint64
		for _, m := range tail.Messages {
			got = append(got, m.Seq)
		}
		if fmt.Sprint(got) != tt.want {
			t.Errorf("got %v, want %s", got, tt.want)
		}
	}
	p.want(p.post("messages", arguments{Account: "$G", Stream: "T"}), 502, "not found")
	p.want(p.post("messages", arguments{Account: "$G", Stream: "a.b"}), 400, "not the name")
}

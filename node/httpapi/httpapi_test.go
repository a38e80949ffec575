package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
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
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// testServer is a node with the API.
type testServer struct {
	*httptest.Server
	t    *testing.T
	node *node.Node
	off  atomic.Bool
}

func start(t *testing.T, o node.Options) *testServer {
	o.Host, o.Port, o.AuthTimeout = "127.0.0.1", node.RandomPort, time.Minute
	s := &testServer{t: t, node: must(node.New(o))}
	must(0, s.node.Start(context.Background()))
	s.Server = httptest.NewServer(&Handler{s.node, func() Policy { return Policy{Enabled: new(!s.off.Load())} }, http.NotFoundHandler()})
	s.Client().Timeout = time.Minute
	t.Cleanup(func() {
		must(0, s.node.Shutdown(context.Background()))
		s.Close()
	})
	return s
}

// do sends a request such as "POST /pub/a". Headers are pairs of names and values.
func (s *testServer) do(line, login string, body io.Reader, headers ...string) *http.Response {
	method, path, _ := strings.Cut(line, " ")
	r := must(http.NewRequest(method, s.URL+path, body))
	if user, password, ok := strings.Cut(login, ":"); ok {
		r.SetBasicAuth(user, password)
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response := must(s.Client().Do(r))
	s.t.Cleanup(func() { response.Body.Close() })
	return response
}

func (s *testServer) want(r *http.Response, status int, part string) string {
	s.t.Helper()
	body := string(must(io.ReadAll(r.Body)))
	if r.StatusCode != status || !strings.Contains(body, part) {
		s.t.Errorf("%.80s: %d %q, want %d with %q", r.Request.URL, r.StatusCode, body, status, part)
	}
	return body
}

func TestMessages(t *testing.T) {
	s := start(t, node.Options{})
	lines := s.do("GET /sub/orders.*?count=3&queue=q", "", nil)
	events := s.do("GET /sub/>?count=1", "", nil, "Accept", "text/event-stream")
	if all, _ := s.node.Connections(node.ConnectionQuery{}); len(all) != 2 || all[0].IP != "127.0.0.1" || all[0].Lang != "" {
		t.Errorf("connections: %+v", all)
	}
	s.want(s.do("POST /pub/orders.new", "", strings.NewReader("a\n<b>")), 200, `{"published":"orders.new","bytes":5}`)
	s.do("POST /pub/orders.a/b", "", strings.NewReader("\xff"))
	s.do("POST /pub/orders.old", "", nil, "nats-ttl", "1s", "Cookie", "secret")
	s.want(lines, 200, `{"subject":"orders.new","data":"a\n<b>"}
{"subject":"orders.a/b","base64":"/w=="}
{"subject":"orders.old","headers":{"Nats-TTL":["1s"]},"data":""}
`)
	s.want(events, 200, `data: {"subject":"orders.new","data":"a\n<b>"}`+"\n\n")
}

func TestRequests(t *testing.T) {
	s := start(t, node.Options{Authenticator: must(auth.New(auth.Config{Token: "secret"}))})
	nc := must(nats.Connect(s.node.ClientURL(), nats.Token("secret"), nats.Timeout(time.Minute)))
	defer nc.Close()
	must(nc.Subscribe("do.*", func(m *nats.Msg) {
		switch m.Subject {
		case "do.echo":
			m.Respond(m.Data)
		case "do.inbox":
			m.Respond([]byte(m.Reply))
		case "do.fail":
			m.RespondMsg(&nats.Msg{Header: nats.Header{"Nats-Service-Error": {"out of stock"}}})
		}
	}))
	must(0, nc.Flush())
	largest := strings.Repeat("x", 1<<20)
	for _, tt := range []struct {
		path, body string
		status     int
		want       string
	}{
		{"do.echo?timeout=1m", largest, 200, largest},
		{"do.inbox?inbox=mine", "", 200, "mine."},
		{"do.fail", "", 502, "out of stock"},
		{"do.nothing?timeout=1ms", "", 504, "no reply within 1ms"},
		{"nobody", "", 503, "no responders"},
	} {
		s.want(s.do("POST /request/"+tt.path, "", strings.NewReader(tt.body), "Authorization", "Bearer secret"), tt.status, tt.want)
	}
}

func withUsers() node.Options {
	orders := auth.SubjectRules{Allow: []string{"orders.*"}}
	return node.Options{
		MaxPayload: 100,
		Accounts:   []node.AccountOptions{{Name: "OTHER", Limits: node.AccountLimits{MaxPayload: 10}}},
		Authenticator: must(auth.New(auth.Config{Users: []auth.User{
			{Name: "all", Password: "p"},
			{Name: "shop", Password: "p", Permissions: &auth.Permissions{Publish: orders, Subscribe: orders}},
			{Name: "web", Password: "p", ConnectionTypes: []string{"WEBSOCKET"}},
			{Name: "other", Password: "p", Account: "OTHER"},
		}})),
	}
}

// TestRefusals checks that each bad request gets its status and a line of JSON, and publishes nothing.
func TestRefusals(t *testing.T) {
	s := start(t, withUsers())
	watcher := s.do("GET /sub/>?count=1", "all:p", nil)
	for _, tt := range []struct {
		line, login  string
		size, status int
		want         string
	}{
		{"POST /pub/a", "all:p", 101, 413, "100 bytes"},
		{"POST /pub/a", "other:p", 11, 413, "10 bytes"},
		{"POST /pub/a", "other:p", 10, 200, "published"}, // in another account
		{"POST /pub/a.*", "all:p", 1, 400, "wildcard"},
		{"POST /request/>", "all:p", 1, 400, "wildcard"},
		{"POST /pub", "all:p", 1, 400, "not a subject"},
		{"POST /pub/a..b", "all:p", 1, 400, "not a subject"},
		{"POST /pub/a%200%0d%0a%0d%0aPUB%20b", "all:p", 1, 400, "not a subject"},
		{"POST /pub/" + strings.Repeat("a", 5000), "all:p", 1, 414, "max_control_line"},
		{"POST /pub/a?count=1", "all:p", 1, 400, "takes none"},
		{"POST /request/a?timeout=1h", "all:p", 1, 400, "timeout"},
		{"GET /sub/a?count=0", "all:p", 0, 400, "count"},
		{"GET /sub/a?queue=a+b", "all:p", 0, 400, "queue"},
		{"GET /pub/a", "all:p", 0, 405, "only POST"},
		{"POST /pub/a", "", 1, 401, "curl -u"},
		{"POST /pub/a", "all:wrong", 1, 401, "curl -u"},
		{"POST /pub/a", "web:p", 1, 401, "curl -u"},
		{"POST /pub/a", "shop:p", 1, 403, "Publish"},
		{"GET /sub/a", "shop:p", 0, 403, "Subscription"},
		{"POST /request/orders.new", "shop:p", 1, 403, "_INBOX"},
	} {
		r := s.do(tt.line, tt.login, bytes.NewReader(make([]byte, tt.size)))
		if body := s.want(r, tt.status, tt.want); !json.Valid([]byte(body)) || strings.Count(body, "\n") != 1 {
			t.Errorf("%.40s: %q is not a line of JSON", tt.line, body)
		}
		if name := map[int]string{401: "WWW-Authenticate", 405: "Allow"}[tt.status]; name != "" && r.Header.Get(name) == "" {
			t.Errorf("%s: %s is missing", tt.line, name)
		}
	}
	chunked := io.MultiReader(bytes.NewReader(make([]byte, 101)))
	s.want(s.do("POST /pub/a", "all:p", chunked), 413, "100 bytes")
	s.do("POST /pub/orders.last", "shop:p", nil)
	s.want(watcher, 200, "orders.last")
}

func TestGuessesAreThrottled(t *testing.T) {
	s := start(t, withUsers())
	var throttled atomic.Bool
	for round := 0; round < 10 && !throttled.Load(); round++ {
		var wg sync.WaitGroup
		for range 40 {
			wg.Go(func() {
				if s.do("POST /pub/a", "all:"+rand.Text(), nil).StatusCode == http.StatusTooManyRequests {
					throttled.Store(true)
				}
			})
		}
		wg.Wait()
	}
	if !throttled.Load() {
		t.Error("all guesses were checked")
	}
}

func TestSubscriptionsEndWithTheirRights(t *testing.T) {
	s := start(t, withUsers())
	removed, kept := s.do("GET /sub/orders.new", "shop:p", nil), s.do("GET /sub/a", "all:p", nil, "Accept", "text/event-stream")
	o := s.node.Options()
	o.Authenticator = must(auth.New(auth.Config{Users: []auth.User{{Name: "all", Password: "p"}}}))
	must(0, s.node.Reload(t.Context(), o))
	s.want(removed, 200, `{"error":"the server has closed`)
	s.off.Store(true)
	s.want(kept, 200, "event: error\ndata: {\"error\":\"the HTTP API is off")
}

func TestPolicy(t *testing.T) {
	withTLS := func(a tls.ClientAuthType) *node.Node {
		return must(node.New(node.Options{TLS: &node.TLSOptions{Config: func() *tls.Config {
			return &tls.Config{ClientAuth: a, Certificates: make([]tls.Certificate, 1)}
		}}}))
	}
	open, users := must(node.New(node.Options{})), must(node.New(withUsers()))
	encrypted, verifying := withTLS(tls.NoClientCert), withTLS(tls.RequireAndVerifyClientCert)
	unset, on := Policy{}, Policy{Enabled: new(true), Hosts: []string{"shoal.example"}}
	const here, there, local = "127.0.0.1:1", "192.0.2.1:1", "1.1\nHost: localhost:8222"
	for name, tt := range map[string]struct {
		node                *node.Node
		policy              Policy
		from, head, refusal string
	}{
		"local":                {open, unset, here, local, ""},
		"IPv6":                 {open, unset, "[::1]:1", "1.1\nHost: [::1]:8222", ""},
		"off":                  {open, Policy{Enabled: new(false)}, here, local, "is false"},
		"remote":               {open, unset, there, local, "only direct"},
		"remote, on":           {open, on, there, "1.1\nHost: shoal", ""},
		"proxy with a header":  {open, unset, here, local + "\nX-Forwarded-For: 192.0.2.1", "only direct"},
		"proxy with HTTP/1.0":  {open, unset, here, "1.0\nHost: 127.0.0.1", "only direct"},
		"proxy with a path":    {open, Policy{Proxied: true}, here, local, "only direct"},
		"users":                {users, unset, here, local, "has users"},
		"users, on":            {users, on, there, "1.1\nHost: any.example", ""},
		"TLS, local":           {encrypted, unset, here, local, ""},
		"TLS, remote":          {encrypted, on, there, local, "requires TLS"},
		"certificates":         {verifying, unset, here, local, "certificates"},
		"certificates, on":     {verifying, on, here, local, "certificates"},
		"form":                 {open, on, here, local + "\nOrigin: null", "browsers"},
		"image":                {open, unset, here, local + "\nSec-Fetch-Site: cross-site", "browsers"},
		"image, remote":        {open, on, there, local + "\nUser-Agent: Mozilla/5.0\nAccept-Language: en", "browsers"},
		"DNS rebinding":        {open, unset, here, "1.1\nHost: evil.example", "only direct"},
		"DNS rebinding, on":    {open, on, there, "1.1\nHost: evil.example", "not a known name"},
		"a name that is known": {open, on, there, "1.1\nHost: shoal.example:8222", ""},
	} {
		r := must(http.ReadRequest(bufio.NewReader(strings.NewReader("GET /sub/a HTTP/" + tt.head + "\n\n"))))
		r.RemoteAddr = tt.from
		r = r.WithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv6loopback}))
		if err := tt.policy.check(tt.node, r); (err == nil) != (tt.refusal == "") || !strings.Contains(fmt.Sprint(err), tt.refusal) {
			t.Errorf("%s: %v, want %q", name, err, tt.refusal)
		}
	}
}

// FuzzCall checks that no URL can add an argument or a line to an operation.
func FuzzCall(f *testing.F) {
	f.Add("orders.*", "queue=q&count=1")
	f.Add("double", "inbox=a.b&timeout=1s")
	f.Fuzz(func(t *testing.T, subject, query string) {
		for _, e := range endpoints {
			if c, err := e.parse(subject, query); err == nil && (c.subject == "" || strings.ContainsAny(c.subject+c.queue+c.inbox, " \t\r\n")) {
				t.Errorf("accepted %+v", c)
			}
		}
	})
}

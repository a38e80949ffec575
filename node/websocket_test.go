package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/nats-io/nats.go"

	"shoal/node/auth"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// startWeb runs a node that serves WebSocket clients in clear, and what tune changes of that.
func startWeb(t testing.TB, opts Options, tune func(*WebSocketOptions)) *Node {
	t.Helper()
	opts.WebSocket = &WebSocketOptions{Port: RandomPort, NoTLS: true}
	if tune != nil {
		tune(opts.WebSocket)
	}
	return startNode(t, opts)
}

// dialWeb opens a WebSocket connection.
func dialWeb(t testing.TB, n *Node, opts *websocket.DialOptions) *websocket.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, n.WebSocketURL(), opts)
	if err != nil {
		t.Fatal(err)
	}
	ws.SetReadLimit(-1)
	t.Cleanup(func() { ws.CloseNow() })
	return ws
}

// webPeer is dial over WebSocket.
func webPeer(t testing.TB, n *Node, opts *websocket.DialOptions, send string) *wiretest.Conn {
	t.Helper()
	return wiretest.Open(t, websocket.NetConn(t.Context(), dialWeb(t, n, opts), websocket.MessageBinary), send)
}

func TestWebSocketMessages(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	web := webPeer(t, n, nil, wiretest.ConnectQuiet+"SUB a.> 1\r\n")
	web.Sync()
	tcp := dial(t, n, wiretest.ConnectQuiet+"SUB b.> 2\r\n")
	tcp.Sync()
	large := strings.Repeat("x", 300_000)
	tcp.Send("PUB a.b 5\r\nhello\r\n")
	web.Want(wiretest.Msg("a.b", "1", "hello"))
	tcp.Send(fmt.Sprintf("PUB a.c %d\r\n%s\r\n", len(large), large))
	web.Want(wiretest.Msg("a.c", "1", large))
	web.Send("PUB b.c 2\r\nhi\r\n")
	tcp.Want(wiretest.Msg("b.c", "2", "hi"))
	web.Send(fmt.Sprintf("PUB b.d %d\r\n%s\r\n", len(large), large))
	tcp.Want(wiretest.Msg("b.d", "2", large))
}

// TestWebSocketBorders has operations and messages of WebSocket begin and end at different places.
func TestWebSocketBorders(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	ctx := t.Context()
	all := wiretest.ConnectQuiet + "SUB a 1\r\nPUB a 3\r\nabc\r\nPUB a 0\r\n\r\nPING\r\n"
	want := wiretest.Msg("a", "1", "abc") + wiretest.Msg("a", "1", "") + "PONG\r\n"
	for name, send := range map[string]func(*websocket.Conn) error{
		"one message": func(ws *websocket.Conn) error { return ws.Write(ctx, websocket.MessageBinary, []byte(all)) },
		"text":        func(ws *websocket.Conn) error { return ws.Write(ctx, websocket.MessageText, []byte(all)) },
		"a message for each byte": func(ws *websocket.Conn) error {
			for i := range len(all) {
				if err := ws.Write(ctx, websocket.MessageBinary, []byte(all[i:i+1])); err != nil {
					return err
				}
			}
			return nil
		},
		"fragments": func(ws *websocket.Conn) error {
			w, err := ws.Writer(ctx, websocket.MessageBinary)
			for i := 0; i < len(all) && err == nil; i++ {
				_, err = io.WriteString(w, all[i:i+1])
			}
			return errors.Join(err, w.Close())
		},
		"empty messages": func(ws *websocket.Conn) error {
			return errors.Join(ws.Write(ctx, websocket.MessageBinary, nil),
				ws.Write(ctx, websocket.MessageBinary, []byte(all)), ws.Write(ctx, websocket.MessageBinary, nil))
		},
	} {
		t.Run(name, func(t *testing.T) {
			ws := dialWeb(t, n, nil)
			p := wiretest.Open(t, websocket.NetConn(ctx, ws, websocket.MessageBinary), "")
			if err := send(ws); err != nil {
				t.Fatal(err)
			}
			p.Want(want)
		})
	}
}

// TestWebSocketGathers checks that what waits for a client becomes few messages.
func TestWebSocketGathers(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	ws := dialWeb(t, n, nil)
	ctx := t.Context()
	if _, _, err := ws.Read(ctx); err != nil { // INFO
		t.Fatal(err)
	}
	if err := ws.Write(ctx, websocket.MessageBinary, []byte(wiretest.ConnectQuiet+"SUB a 1\r\nPING\r\n")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ws.Read(ctx); err != nil { // PONG
		t.Fatal(err)
	}
	const size, number = 60_000, 100
	p := dial(t, n, wiretest.ConnectQuiet)
	p.Send(strings.Repeat(fmt.Sprintf("PUB a %d\r\n%s\r\n", size, strings.Repeat("x", size)), number))
	p.Sync()
	total, messages := 0, 0
	for ; total < number*len(wiretest.Msg("a", "1", strings.Repeat("x", size))); messages++ {
		kind, b, err := ws.Read(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if kind != websocket.MessageBinary {
			t.Fatalf("message of type %v", kind)
		}
		total += len(b)
	}
	if messages > number {
		t.Errorf("%d messages came in %d", number, messages)
	}
}

func TestWebSocketInfo(t *testing.T) {
	n := startWeb(t, Options{}, func(o *WebSocketOptions) { o.Advertise = "web.example.com:443" })
	_, b, err := dialWeb(t, n, nil).Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	info, err := wire.ParseInfo(bytes.TrimPrefix(b, []byte("INFO ")))
	if err != nil {
		t.Fatal(err)
	}
	if info.Host != "web.example.com" || info.Port != 443 || info.TLSRequired {
		t.Errorf("INFO says %s:%d, TLS %v", info.Host, info.Port, info.TLSRequired)
	}
}

// TestWebSocketURLs checks that WebSocket clients are told of WebSocket ports, and others of others.
func TestWebSocketURLs(t *testing.T) {
	cluster := ClusterOptions{Host: "127.0.0.1", Port: RandomPort, Name: "C", NoGossip: true}
	one := startWeb(t, Options{Cluster: cluster}, nil)
	cluster.Routes = []*url.URL{routeURL(one)}
	two := startWeb(t, Options{Cluster: cluster}, func(o *WebSocketOptions) { o.Advertise = "two:1" })
	startNode(t, Options{Cluster: cluster})
	hello := wiretest.ConnectQuiet[:len(wiretest.ConnectQuiet)-len("}\r\n")] + `,"protocol":1}` + "\r\nPING\r\n"
	web, tcp := webPeer(t, one, nil, hello), dial(t, one, hello)
	web.Want("PONG\r\n")
	tcp.Want("PONG\r\n")
	web.WantInfo(func(urls []string, _ bool) bool {
		return len(urls) == 2 && urls[0] == one.WebSocketAddr().String() && urls[1] == "two:1"
	})
	tcp.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 3 && urls[0] == one.Addr().String() })
	if err := two.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	web.WantInfo(func(urls []string, _ bool) bool { return len(urls) == 1 })
}

// TestWebSocketEnds checks what a client is told that is disconnected.
func TestWebSocketEnds(t *testing.T) {
	users, err := auth.New(auth.Config{User: "u", Password: "p"})
	if err != nil {
		t.Fatal(err)
	}
	connect := `CONNECT {"verbose":false,"user":"u","pass":"p"}` + "\r\n"
	for _, test := range []struct {
		name, send string
		shutdown   bool
		last       string // what is sent in the end
		status     websocket.StatusCode
		reason     string
	}{
		{"wrong password", `CONNECT {"user":"u","pass":"q"}` + "\r\n", false,
			"-ERR 'Authorization Violation'\r\n", websocket.StatusPolicyViolation, "Authentication Failure"},
		{"unknown operation", connect + "BOO\r\n", false,
			"-ERR 'Unknown Protocol Operation'\r\n", websocket.StatusProtocolError, "Protocol Violation"},
		{"large message", connect + "PUB a 2000000\r\n", false,
			"-ERR 'Maximum Payload Violation'\r\n", websocket.StatusMessageTooBig, "Maximum Message Payload Exceeded"},
		{"shutdown", connect, true, "", websocket.StatusGoingAway, "Server Shutdown"},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := startWeb(t, Options{Authenticator: users}, nil)
			ws := dialWeb(t, n, nil)
			if err := ws.Write(t.Context(), websocket.MessageBinary, []byte(test.send)); err != nil {
				t.Fatal(err)
			}
			if test.shutdown {
				wiretest.Eventually(t, "the client is there", func() bool { return n.clients.Stats().Connections == 1 })
				go n.Shutdown(t.Context())
			}
			var text []byte
			var status websocket.CloseError
			for {
				_, b, err := ws.Read(t.Context())
				if err != nil {
					if !errors.As(err, &status) {
						t.Fatalf("the connection ends with %v", err)
					}
					break
				}
				text = append(text, b...)
			}
			if !bytes.HasSuffix(text, []byte(test.last)) || status.Code != test.status || status.Reason != test.reason {
				t.Errorf("the client got %q and then %v", text, status)
			}
			wiretest.Eventually(t, "the client is gone", func() bool { return n.clients.Stats().Connections == 0 })
		})
	}
}

// TestWebSocketLeaves checks that a client may close in all ways there are.
func TestWebSocketLeaves(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	for name, leave := range map[string]func(*websocket.Conn) error{
		"in good order": func(ws *websocket.Conn) error { return ws.Close(websocket.StatusNormalClosure, "bye") },
		"at once":       func(ws *websocket.Conn) error { return ws.CloseNow() },
	} {
		t.Run(name, func(t *testing.T) {
			ws := dialWeb(t, n, nil)
			if _, _, err := ws.Read(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := leave(ws); err != nil {
				t.Error(err)
			}
			wiretest.Eventually(t, "the client is gone", func() bool { return n.clients.Stats().Connections == 0 })
		})
	}
}

func TestWebSocketCompression(t *testing.T) {
	n := startWeb(t, Options{}, func(o *WebSocketOptions) { o.Compression = true })
	text := strings.Repeat("all work and no play ", 20_000)
	for mode, extension := range map[websocket.CompressionMode]string{
		websocket.CompressionDisabled:          "",
		websocket.CompressionNoContextTakeover: "permessage-deflate; client_no_context_takeover; server_no_context_takeover",
		websocket.CompressionContextTakeover:   "permessage-deflate; client_no_context_takeover; server_no_context_takeover",
	} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			ws, response, err := websocket.Dial(t.Context(), n.WebSocketURL(), &websocket.DialOptions{CompressionMode: mode})
			if err != nil {
				t.Fatal(err)
			}
			ws.SetReadLimit(-1)
			if got := response.Header.Get("Sec-WebSocket-Extensions"); got != extension {
				t.Errorf("the node agrees to %q, want %q", got, extension)
			}
			p := wiretest.Open(t, websocket.NetConn(t.Context(), ws, websocket.MessageBinary), wiretest.ConnectQuiet+"SUB a 1\r\n")
			for range 3 {
				p.Send(fmt.Sprintf("PUB a %d\r\n%s\r\n", len(text), text))
				p.Want(wiretest.Msg("a", "1", text))
				p.Send("PUB a 1\r\n1\r\n")
				p.Want(wiretest.Msg("a", "1", "1"))
			}
		})
	}
}

func TestWebSocketCookies(t *testing.T) {
	users, err := auth.New(auth.Config{Users: []auth.User{
		{Name: "web", Password: "w", ConnectionTypes: []string{"WEBSOCKET"}},
		{Name: "tcp", Password: "t", ConnectionTypes: []string{"STANDARD"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	n := startWeb(t, Options{Authenticator: users}, func(o *WebSocketOptions) { o.UserCookie, o.PassCookie = "u", "p" })
	for _, test := range []struct {
		name, cookies, connect string
		ok                     bool
	}{
		{"cookies", "u=web; p=w", `{}`, true},
		{"in CONNECT", "", `{"user":"web","pass":"w"}`, true},
		{"CONNECT counts more", "u=web; p=x", `{"user":"web","pass":"w"}`, true},
		{"both together", "p=w", `{"user":"web"}`, true},
		{"wrong cookie", "u=web; p=x", `{}`, false},
		{"others", "user=web; pass=w", `{}`, false},
		{"not over WebSocket", "u=tcp; p=t", `{}`, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := webPeer(t, n, &websocket.DialOptions{HTTPHeader: http.Header{"Cookie": {test.cookies}}}, "")
			p.Send("CONNECT " + test.connect + "\r\nPING\r\n")
			if want := map[bool]string{true: "+OK", false: "-ERR 'Authorization Violation'"}[test.ok]; p.Line() != want {
				t.Errorf("want %s", want)
			}
		})
	}
}

// TestWebSocketAuthenticator has WebSocket clients judged by other rules than the rest.
func TestWebSocketAuthenticator(t *testing.T) {
	users := auth.Config{Users: []auth.User{{Name: "guest", Password: "g"}, {Name: "u", Password: "p"}}}
	all, err := auth.New(users)
	if err != nil {
		t.Fatal(err)
	}
	users.NoAuthUser = "guest"
	guests, err := auth.New(users)
	if err != nil {
		t.Fatal(err)
	}
	opts := Options{Authenticator: all}
	n := startWeb(t, opts, func(o *WebSocketOptions) { o.Authenticator = guests })
	web := webPeer(t, n, nil, wiretest.ConnectQuiet)
	web.Sync()
	dial(t, n, "PING\r\n").WantEnd("-ERR 'Authorization Violation'\r\n")

	opts = *n.options()
	without := *opts.WebSocket
	without.Authenticator = nil
	opts.WebSocket = &without
	if err := n.Reload(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "guests are not welcome any more", func() bool { return n.clients.Stats().Connections == 0 })
}

func TestWebSocketOptions(t *testing.T) {
	for _, test := range []struct {
		opts WebSocketOptions
		want string
	}{
		{WebSocketOptions{Port: 80}, "websocket tls: there is no certificate; configure one, or no_tls to serve clients in clear"},
		{WebSocketOptions{Port: 80, TLS: &TLSOptions{Config: func() *tls.Config { return nil }, RateLimit: 1}},
			"websocket tls: connection_rate_limit is for the client port, leave it out"},
		{WebSocketOptions{NoTLS: true}, "websocket port: 0 is not a port, use 1 to 65535, or -1 for a random one"},
		{WebSocketOptions{NoTLS: true, Port: 80, Advertise: "a:b"}, `websocket advertise: "b" is not a port`},
		{WebSocketOptions{NoTLS: true, Port: 80, HandshakeTimeout: -1}, "websocket handshake_timeout: -1ns is negative"},
		{WebSocketOptions{NoTLS: true, Port: 80, AllowedOrigins: []string{"example.com"}},
			`websocket allowed_origins: "example.com" is not an origin, write it like https://example.com`},
		{WebSocketOptions{NoTLS: true, Port: 80, AllowedOrigins: []string{"https://a/b"}},
			`websocket allowed_origins: "https://a/b" is more than an origin, give only the scheme, host and port`},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"a b": "c"}},
			`websocket headers: "a b" is not the name of a header`},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"a": "b\r\nc: d"}},
			"websocket headers: the value of a has characters that a header cannot have"},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"sec-websocket-accept": "c"}},
			"websocket headers: Sec-Websocket-Accept belongs to the protocol, leave it out"},
	} {
		if err := (Options{WebSocket: &test.opts}).Validate(); err == nil || err.Error() != test.want {
			t.Errorf("%+v: %v, want %s", test.opts, err, test.want)
		}
	}
}

// TestWebSocketSlowConsumer checks that a client that does not read is cut.
func TestWebSocketSlowConsumer(t *testing.T) {
	n := startWeb(t, Options{MaxPending: 2 << 20}, nil)
	ws := dialWeb(t, n, nil)
	if err := ws.Write(t.Context(), websocket.MessageBinary, []byte(wiretest.ConnectQuiet+"SUB a 1\r\n")); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "there is interest", func() bool { return n.Stats().Subscriptions == 1 })
	p := dial(t, n, wiretest.ConnectQuiet)
	text := fmt.Sprintf("PUB a %d\r\n%s\r\n", 1<<19, strings.Repeat("x", 1<<19))
	wiretest.Eventually(t, "the client is cut", func() bool {
		p.Send(text)
		p.Sync()
		return n.Stats().SlowConsumers == 1
	})
}

func TestWebSocketLibrary(t *testing.T) {
	for _, compress := range []bool{false, true} {
		n := startWeb(t, Options{}, func(o *WebSocketOptions) { o.Compression = true })
		options := []nats.Option{nats.Timeout(wiretest.Timeout)}
		if compress {
			options = append(options, nats.Compression(true))
		}
		nc, err := nats.Connect(n.WebSocketURL(), options...)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if _, err := nc.Subscribe("echo", func(m *nats.Msg) { m.Respond(m.Data) }); err != nil {
			t.Fatal(err)
		}
		for size := 1; size < 1<<20; size *= 3 {
			data := bytes.Repeat([]byte("z"), size)
			m, err := nc.Request("echo", data, wiretest.Timeout)
			if err != nil || !bytes.Equal(m.Data, data) {
				t.Fatalf("compress %v: a request of %d bytes: %v", compress, size, err)
			}
		}
	}
}

// TestWebSocketLameDuck checks that the port is closed, and clients are told.
func TestWebSocketLameDuck(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	setLameDuck(n, time.Second, 500*time.Millisecond)
	hello := wiretest.ConnectQuiet[:len(wiretest.ConnectQuiet)-len("}\r\n")] + `,"protocol":1}` + "\r\nPING\r\n"
	p := webPeer(t, n, nil, hello)
	p.Want("PONG\r\n")
	go n.LameDuck(t.Context())
	p.WantInfo(func(_ []string, lame bool) bool { return lame })
	if nc, err := net.Dial("tcp", n.WebSocketAddr().String()); err == nil {
		nc.Close()
		t.Error("the port is open")
	}
	<-n.Done()
}

// TestWebSocketReload changes what can change while clients are connected, and what cannot.
func TestWebSocketReload(t *testing.T) {
	n := startWeb(t, Options{}, nil)
	p := webPeer(t, n, nil, wiretest.ConnectQuiet+"SUB a 1\r\n")
	p.Sync()
	page := &websocket.DialOptions{HTTPHeader: http.Header{"Origin": {"https://example.com"}}}
	change := func(f func(*Options)) error {
		o := *n.options()
		w := *o.WebSocket
		o.WebSocket = &w
		f(&o)
		return n.Reload(t.Context(), o)
	}
	if err := change(func(o *Options) { o.WebSocket.AllowedOrigins = []string{"https://other.example"} }); err != nil {
		t.Fatal(err)
	}
	if _, _, err := websocket.Dial(t.Context(), n.WebSocketURL(), page); err == nil {
		t.Error("the page of another origin is let in")
	}
	if err := change(func(o *Options) { o.WebSocket.AllowedOrigins = []string{"https://example.com"} }); err != nil {
		t.Fatal(err)
	}
	webPeer(t, n, page, wiretest.ConnectQuiet+"PUB a 1\r\n1\r\n")
	p.Want(wiretest.Msg("a", "1", "1"))
	for want, f := range map[string]func(*Options){
		"websocket port: it cannot be opened or closed":          func(o *Options) { o.WebSocket = nil },
		"websocket port: it cannot change":                       func(o *Options) { o.WebSocket.Port = 8080 },
		"websocket handshake_timeout: it cannot change":          func(o *Options) { o.WebSocket.HandshakeTimeout = time.Hour },
		`websocket allowed_origins: "x" is not an origin, write`: func(o *Options) { o.WebSocket.AllowedOrigins = []string{"x"} },
	} {
		if err := change(f); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got error %v, want %s", err, want)
		}
	}
}

// TestWebSocketIdle has many connections that never become those of clients. Nobody notices them, and a node
// does not wait for them when it stops.
func TestWebSocketIdle(t *testing.T) {
	p := newPKI(t)
	for name, tune := range map[string]func(*WebSocketOptions){
		"clear": func(o *WebSocketOptions) { o.HandshakeTimeout = time.Hour },
		"TLS":   func(o *WebSocketOptions) { o.TLS, o.HandshakeTimeout = p.options(nil), time.Hour },
	} {
		t.Run(name, func(t *testing.T) {
			n := startWeb(t, Options{MaxConnections: 1}, tune)
			for i := range 300 {
				nc, err := net.Dial("tcp", n.WebSocketAddr().String())
				if err != nil {
					t.Fatal(err)
				}
				defer nc.Close()
				io.WriteString(nc, []string{"", "GET / HT", "\x16\x03\x01"}[i%3])
			}
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: p.client("")}}
			defer client.CloseIdleConnections()
			webPeer(t, n, &websocket.DialOptions{HTTPClient: client}, wiretest.ConnectQuiet).Sync()
			ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
			defer cancel()
			if err := n.Shutdown(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

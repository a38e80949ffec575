package node

import (
	"bytes"
	"context"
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

// startWeb runs a node with a plaintext WebSocket port. If tune is not nil, it changes the options first.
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

// webClient is like dial, but over WebSocket.
func webClient(t testing.TB, n *Node, opts *websocket.DialOptions, send string) *wiretest.Conn {
	t.Helper()
	return wiretest.Open(t, websocket.NetConn(t.Context(), dialWeb(t, n, opts), websocket.MessageBinary), send)
}

func TestWebSocketMessages(t *testing.T) {
	t.Parallel()
	n := startWeb(t, Options{}, nil)
	web := webClient(t, n, nil, wiretest.ConnectQuiet+"SUB a.> 1\r\n")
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

// TestWebSocketFraming checks that commands need not align with WebSocket messages.
func TestWebSocketFraming(t *testing.T) {
	t.Parallel()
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

// TestWebSocketBatching checks that a backlog is sent in few WebSocket messages.
func TestWebSocketBatching(t *testing.T) {
	t.Parallel()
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
		t.Errorf("%d messages took %d WebSocket messages", number, messages)
	}
}

func TestWebSocketInfo(t *testing.T) {
	t.Parallel()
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

// TestWebSocketURLs checks that WebSocket clients receive WebSocket URLs, and TCP clients receive TCP URLs.
func TestWebSocketURLs(t *testing.T) {
	t.Parallel()
	cluster := ClusterOptions{Host: "127.0.0.1", Port: RandomPort, Name: "C", NoGossip: true}
	one := startWeb(t, Options{Cluster: cluster}, nil)
	cluster.Routes = []*url.URL{routeURL(one)}
	two := startWeb(t, Options{Cluster: cluster}, func(o *WebSocketOptions) { o.Advertise = "two:1" })
	startNode(t, Options{Cluster: cluster})
	hello := wiretest.ConnectQuiet[:len(wiretest.ConnectQuiet)-len("}\r\n")] + `,"protocol":1}` + "\r\nPING\r\n"
	web, tcp := webClient(t, one, nil, hello), dial(t, one, hello)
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

// TestWebSocketCloseStatus checks the error and close status that a disconnected client receives.
func TestWebSocketCloseStatus(t *testing.T) {
	t.Parallel()
	users, err := auth.New(auth.Config{User: "u", Password: "p"})
	if err != nil {
		t.Fatal(err)
	}
	connect := `CONNECT {"verbose":false,"user":"u","pass":"p"}` + "\r\n"
	for _, test := range []struct {
		name, send string
		shutdown   bool
		last       string // the last data before the close frame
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
				wiretest.Eventually(t, "the client is connected", func() bool { return n.clients.Stats().Connections == 1 })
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

// TestWebSocketClientCloses disconnects with and without a close handshake.
func TestWebSocketClientCloses(t *testing.T) {
	t.Parallel()
	n := startWeb(t, Options{}, nil)
	for name, leave := range map[string]func(*websocket.Conn) error{
		"with a handshake": func(ws *websocket.Conn) error { return ws.Close(websocket.StatusNormalClosure, "bye") },
		"at once":          func(ws *websocket.Conn) error { return ws.CloseNow() },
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

// TestWebSocketSlowConsumer checks that a client that does not read is disconnected.
func TestWebSocketSlowConsumer(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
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

// TestWebSocketReload checks which WebSocket options a reload can change.
func TestWebSocketReload(t *testing.T) {
	t.Parallel()
	n := startWeb(t, Options{}, nil)
	p := webClient(t, n, nil, wiretest.ConnectQuiet+"SUB a 1\r\n")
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
		t.Error("a page from another origin was accepted")
	}
	if err := change(func(o *Options) { o.WebSocket.AllowedOrigins = []string{"https://example.com"} }); err != nil {
		t.Fatal(err)
	}
	webClient(t, n, page, wiretest.ConnectQuiet+"PUB a 1\r\n1\r\n")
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

// TestWebSocketIdle opens many connections that never finish the handshake. They neither count as clients nor
// delay shutdown.
func TestWebSocketIdle(t *testing.T) {
	t.Parallel()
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
			webClient(t, n, &websocket.DialOptions{HTTPClient: client}, wiretest.ConnectQuiet).Sync()
			ctx, cancel := context.WithTimeout(t.Context(), wiretest.Timeout)
			defer cancel()
			if err := n.Shutdown(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

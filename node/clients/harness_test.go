package clients

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/iotest"
	"time"

	"github.com/coder/websocket"
	"go.uber.org/goleak"

	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testHost is a node without peers.
type testHost struct{}

func (testHost) Info() wire.ServerInfo         { return wire.ServerInfo{ID: "test"} }
func (testHost) PeerURLs() (tcp, web []string) { return nil, nil }
func (testHost) Dashboard() string             { return "" }
func (testHost) Observer() Observer            { return nil }

// testOptions fills in the required fields of o. No PING disturbs the test.
func testOptions(o Options) Options {
	o.Host, o.Port = "127.0.0.1", transport.RandomPort
	o.AuthTimeout = cmp.Or(o.AuthTimeout, wiretest.Timeout)
	o.FirstPing, o.PingInterval, o.MaxPingsOut = time.Hour, time.Hour, 2
	o.MaxConnections, o.MaxClosedClients = cmp.Or(o.MaxConnections, 1000), 10
	o.MaxPayload, o.SystemAccount = 1<<20, pubsub.SystemAccount
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}

func brokerOptions(o Options, accounts []string) pubsub.Options {
	b := pubsub.Options{
		SystemAccount: o.SystemAccount, Logger: o.Logger,
		MaxControlLine: 4 << 10, MaxPayload: o.MaxPayload, MaxPending: 64 << 20, WriteDeadline: wiretest.Timeout,
		Transport: transport.Options{PendingBudget: 1 << 30, Trace: o.Logger.Enabled(context.Background(), pubsub.LevelTrace)},
	}
	for _, name := range accounts {
		b.Accounts = append(b.Accounts, pubsub.AccountOptions{Name: name})
	}
	return b
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start runs a server and its broker until the test ends.
func start(t testing.TB, o Options, accounts ...string) *Server {
	t.Helper()
	o = testOptions(o)
	b, err := pubsub.New(brokerOptions(o, accounts))
	must(t, err)
	s, err := New(b, testHost{}, o)
	must(t, err)
	alarms, stop := context.WithCancel(context.Background())
	b.Engine.Goroutines.Go(func() { b.Engine.Alarms.Run(alarms) })
	t.Cleanup(func() {
		s.Close()
		stop()
		b.Engine.Goroutines.Wait()
	})
	must(t, s.Listen(t.Context()))
	must(t, s.Serve(t.Context()))
	return s
}

// startWeb runs a server with a WebSocket port. tune, if not nil, changes its options.
func startWeb(t testing.TB, o Options, tune func(*WebSocketOptions)) *Server {
	t.Helper()
	o.WebSocket = &WebSocketOptions{
		Host: "127.0.0.1", Port: transport.RandomPort, NoTLS: true,
		HandshakeTimeout: wiretest.Timeout, AuthTimeout: wiretest.Timeout, PingInterval: time.Hour,
	}
	if tune != nil {
		tune(o.WebSocket)
	}
	return start(t, o)
}

func reload(t testing.TB, s *Server, change func(*Options), accounts ...string) {
	t.Helper()
	o := *s.options()
	change(&o)
	must(t, s.Reload(o, brokerOptions(o, accounts)))
}

// dialRaw connects to the client port and reads nothing.
func dialRaw(t testing.TB, s *Server) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", s.port.Addr.String())
	must(t, err)
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(wiretest.Timeout))
	return nc
}

// dial connects, skips INFO and sends the given bytes.
func dial(t testing.TB, s *Server, send string) *wiretest.Conn {
	t.Helper()
	return wiretest.Open(t, dialRaw(t, s), send)
}

// dialWeb is dial over WebSocket.
func dialWeb(t testing.TB, s *Server, o *websocket.DialOptions, send string) *wiretest.Conn {
	t.Helper()
	ws, _, err := websocket.Dial(t.Context(), webURL(s), o)
	must(t, err)
	t.Cleanup(func() { ws.CloseNow() })
	return wiretest.Open(t, websocket.NetConn(t.Context(), ws, websocket.MessageBinary), send)
}

func webURL(s *Server) string {
	if s.options().WebSocket.TLS != nil {
		return "wss://" + s.webPort.port.Addr.String()
	}
	return "ws://" + s.webPort.port.Addr.String()
}

// readInfo reads INFO and not a byte more.
func readInfo(t testing.TB, r io.Reader) (info wire.ServerInfo) {
	t.Helper()
	line, err := bufio.NewReader(iotest.OneByteReader(r)).ReadBytes('\n')
	must(t, err)
	must(t, json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info))
	return info
}

// wrap is dial for an open connection on which no INFO is expected.
func wrap(t testing.TB, nc net.Conn, send string) *wiretest.Conn {
	t.Helper()
	p := &wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReader(nc)}
	p.Send(send)
	return p
}

const authViolation = "-ERR 'Authorization Violation'\r\n"

// login returns a CONNECT with credentials.
func login(user, password string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"user":%q,"pass":%q}`+"\r\n", user, password)
}

func mustUsers(t testing.TB, c auth.Config) *auth.Users {
	t.Helper()
	u, err := auth.New(c)
	must(t, err)
	return u
}

func withNoAuthUser(t testing.TB, name string, list ...auth.User) *auth.Users {
	return mustUsers(t, auth.Config{Users: list, NoAuthUser: name})
}

// testTLS returns the TLS settings of a server, and those of a client with a certificate.
func testTLS(t testing.TB) (*transport.TLSOptions, *tls.Config) {
	t.Helper()
	ca, err := certtest.New(t.TempDir())
	must(t, err)
	c, err := ca.Issue("test", nil)
	must(t, err)
	source, err := certs.LoadMutual(certs.Files{CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: ca.CAFile})
	must(t, err)
	server, client := source.Config().Clone(), source.Config().Clone()
	server.ClientAuth, client.ServerName = tls.NoClientCert, "127.0.0.1"
	return &transport.TLSOptions{Config: func() *tls.Config { return server }, Timeout: wiretest.Timeout}, client
}

package clients

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// TestWebSocketForwarded checks that X-Forwarded-For affects only the log.
func TestWebSocketForwarded(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	for header, want := range map[string]string{
		"192.0.2.7":            "192.0.2.7/",
		"2001:db8::7":          "[2001:db8::7]/",
		"192.0.2.7, 192.0.2.8": "",
		"%s faked":             "",
		"":                     "",
	} {
		p := dialWeb(t, s, &websocket.DialOptions{HTTPHeader: http.Header{"X-Forwarded-For": {header}}}, wiretest.ConnectQuiet)
		p.Sync()
		c := s.clients.all()[0]
		if addr := c.LogValue().Group()[0]; addr.Key != "addr" || addr.Value.String() != want+c.RemoteAddr() {
			t.Errorf("X-Forwarded-For %q: the log says %v", header, addr)
		}
		if ip, _ := c.HostPort(); ip != "127.0.0.1" {
			t.Errorf("X-Forwarded-For %q: the address is %s", header, ip)
		}
		p.Conn.Close()
		wiretest.Eventually(t, "the client is gone", func() bool { return s.clients.count() == 0 })
	}
}

// TestWebSocketReadsRestAtShutdown checks that a shutdown loses no message whose frame is still arriving.
func TestWebSocketReadsRestAtShutdown(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	sub := dial(t, s, wiretest.ConnectQuiet+"SUB a 1\r\n")
	sub.Sync()
	raw := dialRawWeb(t, s)
	frame := maskedFrame(0x82, wiretest.ConnectQuiet+"PUB a 1\r\n1\r\n")
	raw.write(frame)
	sub.Want(wiretest.Msg("a", "1", "1"))
	frame = maskedFrame(0x82, "PUB b 1\r\n2\r\n")
	raw.write(frame[:10])
	c := s.clients.all()[1]
	go s.Close()
	wiretest.Eventually(t, "the shutdown has begun", func() bool { return c.Ending() != nil })
	raw.write(frame[10:])
	raw.readUntil("\x88")
	s.Close()
	if got := s.broker.Stats().InMsgs; got != 2 {
		t.Errorf("%d of 2 messages were received", got)
	}
}

// TestWebSocketParking parks a reader in the middle of a frame. It must resume at the same byte.
func TestWebSocketParking(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	raw := dialRawWeb(t, s)
	raw.write(maskedFrame(0x82, wiretest.ConnectQuiet+"SUB a 1\r\nPING\r\n"))
	raw.readUntil("PONG\r\n")
	c := s.clients.all()[0]
	frame := maskedFrame(0x82, "PUB a 5\r\nhello\r\n")
	for i := range frame {
		raw.write(frame[i : i+1])
		park(c)
	}
	raw.readUntil("hello\r\n")
}

func TestWebSocketPings(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	raw := dialRawWeb(t, s)
	raw.write(maskedFrame(0x89, "ho"))
	raw.readUntil("\x8a\x02ho")
	frame := maskedFrame(0x02, wiretest.ConnectQuiet+"PI") // a ping between two fragments
	frame = append(frame, maskedFrame(0x89, "hey")...)
	raw.write(append(frame, maskedFrame(0x80, "NG\r\n")...))
	raw.readUntil("\x8a\x03hey")
	raw.readUntil("PONG\r\n")
}

func TestWebSocketTLS(t *testing.T) {
	server, config := testTLS(t)
	s := startWeb(t, Options{}, func(o *WebSocketOptions) { o.TLS, o.NoTLS = server, false })
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
	defer client.CloseIdleConnections()
	peer := dialWeb(t, s, &websocket.DialOptions{HTTPClient: client}, wiretest.ConnectQuiet+"SUB a 1\r\n")
	large := strings.Repeat("x", 500_000)
	peer.Send(fmt.Sprintf("PUB a %d\r\n%s\r\n", len(large), large))
	peer.Want(wiretest.Msg("a", "1", large))
	c := s.clients.all()[0]
	if c.TLS() == nil {
		t.Error("the client has no TLS state")
	}
	park(c) // TLS must survive this
	peer.Sync()

	strict := startWeb(t, Options{}, func(o *WebSocketOptions) {
		verify := server.Config().Clone()
		verify.ClientAuth = tls.RequireAndVerifyClientCert
		o.TLS = &transport.TLSOptions{Config: func() *tls.Config { return verify }, PinnedCerts: map[string]struct{}{strings.Repeat("00", 32): {}}}
	})
	for certificate, config := range map[string]*tls.Config{"none": {RootCAs: config.RootCAs}, "not pinned": config} {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
		if _, _, err := websocket.Dial(t.Context(), webURL(strict), &websocket.DialOptions{HTTPClient: client}); err == nil {
			t.Errorf("the certificate %q is accepted", certificate)
		}
		client.CloseIdleConnections()
	}
}

func TestWebSocketOrigin(t *testing.T) {
	for _, test := range []struct {
		same     bool
		allowed  []string
		origin   string
		accepted bool
	}{
		{false, nil, "https://evil.example", true},
		{true, nil, "", true},
		{true, nil, "http://here:8080", true},
		{true, nil, "http://HERE:8080", true},
		{true, nil, "https://here:8080", false},
		{true, nil, "http://here", false},
		{true, nil, "null", false},
		{false, []string{"https://a.example", "http://b.example:81/"}, "https://a.example", true},
		{false, []string{"https://a.example", "http://b.example:81/"}, "https://a.example:443", true},
		{false, []string{"https://a.example", "http://b.example:81/"}, "http://b.example:81", true},
		{false, []string{"https://a.example"}, "http://a.example", false},
		{false, []string{"https://a.example"}, "https://a.example.evil", false},
		{false, []string{"http://[::1]:80"}, "http://[::1]", true},
		{true, []string{"https://a.example"}, "http://here:8080", false},
		{true, []string{"http://here:8080"}, "http://here:8080", true},
	} {
		o := &WebSocketOptions{SameOrigin: test.same, AllowedOrigins: test.allowed}
		r := &http.Request{Host: "here:8080", Header: http.Header{}}
		if test.origin != "" {
			r.Header.Set("Origin", test.origin)
		}
		if err := o.checkOrigin(r); (err == nil) != test.accepted {
			t.Errorf("same %v, allowed %q: %q gets %v", test.same, test.allowed, test.origin, err)
		}
	}
}

// TestWebSocketRefuses sends invalid upgrade requests.
func TestWebSocketRefuses(t *testing.T) {
	s := startWeb(t, Options{}, func(o *WebSocketOptions) {
		o.SameOrigin = true
		o.HandshakeTimeout = time.Second
	})
	others := dialWeb(t, s, nil, wiretest.ConnectQuiet)
	const upgrade = "Host: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"
	t.Run("all", func(t *testing.T) {
		for _, test := range []struct{ name, send, want string }{
			{"another protocol", wiretest.ConnectQuiet, "HTTP/1.1 400 "},
			{"random bytes", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", "HTTP/1.1 400 "},
			{"no WebSocket", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "HTTP/1.1 426 "},
			{"another version", "GET / HTTP/1.1\r\n" + strings.Replace(upgrade, "13", "12", 1) + "\r\n", "HTTP/1.1 400 "},
			{"POST", "POST / HTTP/1.1\r\n" + upgrade + "\r\n", "HTTP/1.1 405 "},
			{"leaf node", "GET /leafnode HTTP/1.1\r\n" + upgrade + "\r\n", "HTTP/1.1 404 "},
			{"MQTT", "GET /mqtt HTTP/1.1\r\n" + upgrade + "\r\n", "HTTP/1.1 404 "},
			{"another origin", "GET / HTTP/1.1\r\nOrigin: http://evil\r\n" + upgrade + "\r\n", "HTTP/1.1 403 "},
			{"large header", "GET / HTTP/1.1\r\nX: " + strings.Repeat("x", 2*maxWebHeader) + "\r\n", "HTTP/1.1 431 "},
			{"slow", "GET / HTTP/1.1\r\n", ""},
			{"any path", "GET /a/b HTTP/1.1\r\n" + upgrade + "\r\n", "HTTP/1.1 101 "},
		} {
			t.Run(test.name, func(t *testing.T) {
				t.Parallel()
				nc, err := net.Dial("tcp", s.webPort.port.Addr.String())
				if err != nil {
					t.Fatal(err)
				}
				defer nc.Close()
				nc.SetDeadline(time.Now().Add(wiretest.Timeout))
				io.WriteString(nc, test.send) // fails if the answer comes first
				line, err := bufio.NewReader(nc).ReadString('\n')
				if !strings.HasPrefix(line, test.want) || test.want != "" && err != nil {
					t.Errorf("the answer is %q (%v), want %s", line, err, test.want)
				}
				if errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error("the connection stays")
				}
			})
		}
	})
	others.Sync()
}

// TestWebSocketBadFrames sends frames that violate the WebSocket protocol.
func TestWebSocketBadFrames(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	others := dialWeb(t, s, nil, wiretest.ConnectQuiet)
	for name, frame := range map[string][]byte{
		"unmasked":               []byte("\x82\x06PING\r\n"),
		"reserved bits":          maskedFrame(0xf2, "PING\r\n"),
		"compressed":             maskedFrame(0xc2, "PING\r\n"),
		"unknown type":           maskedFrame(0x83, "PING\r\n"),
		"a message in another":   append(maskedFrame(0x02, "PI"), maskedFrame(0x82, "NG\r\n")...),
		"the rest of no message": maskedFrame(0x80, "PING\r\n"),
		"long control":           maskedFrame(0x89, strings.Repeat("x", 126)),
		"fragmented control":     maskedFrame(0x09, "x"),
		"negative length":        append([]byte("\x82\xff"), bytes.Repeat([]byte{0xff}, 12)...),
	} {
		t.Run(name, func(t *testing.T) {
			raw := dialRawWeb(t, s)
			raw.readUntil("\r\n") // read INFO first, because the close frame could overtake it
			raw.write(frame)
			rest, _ := io.ReadAll(raw.r)
			if len(rest) < 4 || rest[0] != 0x88 || len(rest) != 2+int(rest[1]) || string(rest[2:4]) != "\x03\xea" {
				t.Errorf("got %q, want one frame that closes with status 1002", rest)
			}
		})
	}
	wiretest.Eventually(t, "only the other client is left", func() bool { return s.clients.count() == 1 })
	others.Sync()
}

// TestWebSocketSlowMessage sends a message in parts. Each part counts as input.
func TestWebSocketSlowMessage(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	p := dialRawWeb(t, s)
	frame := maskedFrame(0x82, wiretest.ConnectQuiet+"PUB s 50000\r\n"+strings.Repeat("x", 50000)+"\r\n")
	wiretest.Eventually(t, "the client is known", func() bool { return s.Stats().Connections == 1 })
	c := s.clients.all()[0]
	for part := range slices.Chunk(frame, len(frame)/10) {
		before := c.State().LastInput
		p.write(part)
		wiretest.Eventually(t, "the part has arrived", func() bool { return c.State().LastInput > before })
	}
	wiretest.Eventually(t, "the message has arrived", func() bool { return s.broker.Stats().InMsgs == 1 })
}

// FuzzWebSocket feeds a connection with bytes in place of frames.
func FuzzWebSocket(f *testing.F) {
	s := startWeb(f, Options{}, func(o *WebSocketOptions) { o.Compression = true })
	f.Add([]byte("\x82\x06PING\r\n"))
	f.Add(maskedFrame(0x82, wiretest.ConnectQuiet+"SUB a 1\r\nPUB a 1\r\n1\r\n"))
	f.Add(maskedFrame(0xc2, "\xca\x48\xcd\xc9\xc9\x07\x00"))
	f.Add(append(maskedFrame(0x02, "PI"), maskedFrame(0x80, "NG\r\n")...))
	f.Add(maskedFrame(0x88, "\x03\xe8"))
	f.Fuzz(func(t *testing.T, b []byte) {
		raw := dialRawWeb(t, s)
		raw.write(b)
		raw.nc.(*net.TCPConn).CloseWrite()
		raw.nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
		if _, err := io.Copy(io.Discard, raw.r); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection stays")
		}
	})
}

// rawClient is a WebSocket client that reads and writes raw frames.
type rawClient struct {
	t  testing.TB
	nc net.Conn
	r  *bufio.Reader
}

// dialRawWeb opens a WebSocket connection and offers compression.
func dialRawWeb(t testing.TB, s *Server) *rawClient {
	t.Helper()
	nc, err := net.Dial("tcp", s.webPort.port.Addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	p := &rawClient{t, nc, bufio.NewReader(nc)}
	p.write([]byte("GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Extensions: permessage-deflate\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"))
	p.readUntil("\r\n\r\n")
	return p
}

func (p *rawClient) write(b []byte) {
	p.nc.SetWriteDeadline(time.Now().Add(wiretest.Timeout))
	_, _ = p.nc.Write(b) // readUntil notices a closed connection
}

// readUntil reads up to and including end.
func (p *rawClient) readUntil(end string) {
	p.t.Helper()
	p.nc.SetReadDeadline(time.Now().Add(wiretest.Timeout))
	var got []byte
	for !bytes.HasSuffix(got, []byte(end)) {
		b, err := p.r.ReadByte()
		if err != nil {
			p.t.Fatalf("got %q (%v), want it to end with %q", got, err, end)
		}
		got = append(got, b)
	}
}

// maskedFrame returns a client frame with the given first byte.
func maskedFrame(first byte, payload string) []byte {
	b := []byte{first, 0x80 | 126}
	b = binary.BigEndian.AppendUint16(b, uint16(len(payload)))
	key := []byte{1, 2, 3, 4}
	b = append(b, key...)
	for i := range len(payload) {
		b = append(b, payload[i]^key[i%4])
	}
	return b
}

func TestDrainRefusesTheUpgradeRequest(t *testing.T) {
	s := startWeb(t, Options{}, nil)
	s.SetDraining(true)
	if _, resp, err := websocket.Dial(t.Context(), webURL(s), nil); resp == nil || resp.StatusCode != http.StatusServiceUnavailable {
		t.Fatalf("got %v, %v", resp, err)
	}
	s.SetDraining(false)
	dialWeb(t, s, nil, wiretest.ConnectQuiet).Sync()
}

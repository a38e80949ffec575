package node

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/wire/wiretest"
)

func TestTLS(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(nil)})
	if !strings.HasPrefix(n.ClientURL(), "tls://") {
		t.Errorf("URL %q", n.ClientURL())
	}
	nc, info := dialPlain(t, n)
	nc.Close()
	if !info.TLSRequired || info.TLSAvailable || info.TLSVerify {
		t.Errorf("INFO %+v", info)
	}
	sub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"SUB foo 1\r\nPING\r\n")
	sub.Want("PONG\r\n")
	pub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"PUB foo 5\r\nhello\r\nPING\r\n")
	pub.Want("PONG\r\n")
	sub.Want(wiretest.Msg("foo", "1", "hello"))
}

// TestTLSVersions sends messages smaller and larger than a record over TLS 1.2 and 1.3.
func TestTLSVersions(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(nil)})
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			config := p.client("")
			config.MaxVersion = version
			sub := dialTLS(t, n, config, wiretest.ConnectQuiet+"SUB foo 1\r\nPING\r\n")
			sub.Want("PONG\r\n")
			pub := dialTLS(t, n, config, wiretest.ConnectQuiet)
			var sizes []int
			for size := 0; size <= 1<<20; size = size*3 + 1 {
				sizes = append(sizes, size)
			}
			sizes = append(sizes, 16<<10, 48<<10, 1<<20)
			for i, size := range sizes {
				payload := bytes.Repeat([]byte{byte('a' + i)}, size)
				go pub.Send(fmt.Sprintf("PUB foo %d\r\n%s\r\n", size, payload))
				sub.Want(wiretest.Msg("foo", "1", string(payload)))
			}
		})
	}
}

// TestTLSBackPressure starts reading only when the backlog far exceeds the socket buffer.
func TestTLSBackPressure(t *testing.T) {
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(nil)})
	sub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"SUB foo 1\r\nPING\r\n")
	sub.Want("PONG\r\n")
	pub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet)
	const messages = 2000
	payload := strings.Repeat("x", 6000)
	var batch strings.Builder
	for i := range messages {
		fmt.Fprintf(&batch, "PUB foo 6010\r\n%010d%s\r\n", i, payload)
	}
	pub.Send(batch.String() + "PING\r\n")
	pub.Want("PONG\r\n")
	for i := range messages {
		sub.Want(wiretest.Msg("foo", "1", fmt.Sprintf("%010d%s", i, payload)))
	}
}

// TestTLSManyToMany publishes concurrently to subscribers whose sockets are mostly full, so that each writer
// finds data queued by others.
func TestTLSManyToMany(t *testing.T) {
	p := newPKI(t)
	for _, tune := range []tuning{{wideFanOut: 1}, {}} {
		n := startTuned(t, Options{TLS: p.options(nil)}, tune)
		const publishers, receivers, messages = 4, 3, 500
		var subs []*wiretest.Conn
		for range receivers {
			nc, _ := dialPlain(t, n)
			nc.(*net.TCPConn).SetReadBuffer(128 << 10)
			s := wrapConn(t, tls.Client(nc, p.client("")), wiretest.ConnectQuiet+"SUB foo 1\r\n")
			s.Sync()
			subs = append(subs, s)
		}
		var wg sync.WaitGroup
		for i := range publishers {
			pub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet)
			wg.Go(func() {
				for k := range messages {
					payload := fmt.Sprintf("%d %d %s", i, k, strings.Repeat("x", k*149%9000))
					fmt.Fprintf(pub.Conn, "PUB foo %d\r\n%s\r\n", len(payload), payload)
				}
			})
		}
		for _, s := range subs {
			wg.Go(func() {
				var next [publishers]int
				for range publishers * messages {
					s.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
					line, err := s.Reader.ReadString('\n')
					var size, from, number int
					if _, bad := fmt.Sscanf(line, "MSG foo 1 %d", &size); bad != nil {
						t.Errorf("got %q, %v", line, err)
						return
					}
					payload := make([]byte, size+2)
					if _, err := io.ReadFull(s.Reader, payload); err != nil {
						t.Errorf("payload: %v", err)
						return
					}
					if _, err := fmt.Sscan(string(payload[:min(size, 16)]), &from, &number); err != nil || number != next[from] {
						t.Errorf("message %d of publisher %d where %d was next, %v", number, from, next[from], err)
						return
					}
					next[from]++
				}
			})
		}
		wg.Wait()
	}
}

// TestTLSSilence checks that many clients that never start their handshake do not block another.
func TestTLSSilence(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.Timeout = wiretest.Timeout })})
	for range 200 {
		dialPlain(t, n)
	}
	dialTLS(t, n, p.client(""), wiretest.ConnectQuiet).Sync()
}

func TestTLSSlowConsumer(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(nil), MaxPending: 1 << 20, MaxPayload: 1 << 20})
	sub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"SUB foo 1\r\nPING\r\n")
	sub.Want("PONG\r\n")
	pub := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet)
	message := fmt.Sprintf("PUB foo %d\r\n%s\r\n", 1<<19, strings.Repeat("x", 1<<19))
	wiretest.Eventually(t, "the slow client is closed", func() bool {
		pub.Send(message)
		return n.Stats().SlowConsumers == 1
	})
}

// TestTLSRequired checks that clients without an acceptable handshake are disconnected.
func TestTLSRequired(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.Timeout = 200 * time.Millisecond })})
	t.Run("plain CONNECT", func(t *testing.T) {
		nc, _ := dialPlain(t, n)
		io.WriteString(nc, wiretest.ConnectQuiet+"PING\r\n")
		if rest, err := io.ReadAll(nc); len(rest) > 0 {
			t.Errorf("%q, %v", rest, err)
		}
	})
	t.Run("silence", func(t *testing.T) {
		nc, _ := dialPlain(t, n)
		if rest, err := io.ReadAll(nc); len(rest) > 0 || err != nil {
			t.Errorf("%q, %v", rest, err)
		}
	})
	t.Run("old version", func(t *testing.T) {
		nc, _ := dialPlain(t, n)
		config := p.client("")
		config.MinVersion, config.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
		if err := tls.Client(nc, config).Handshake(); err == nil {
			t.Error("the handshake has succeeded")
		}
	})
	wiretest.Eventually(t, "no client is left", func() bool { return n.Stats().Connections == 0 })
}

func TestTLSVerify(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	pinned := p.client("pinned")
	hash := p.issue("other").Pin
	users, err := auth.New(auth.Config{MapCertificates: true, Users: []auth.User{{Name: "CN=alice"}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name   string
		tune   func(*certs.Files)
		users  Authenticator
		config *tls.Config
		want   string // empty: the handshake fails
	}{
		{"no certificate", func(f *certs.Files) { f.Verify = true }, nil, p.client(""), ""},
		{"certificate", func(f *certs.Files) { f.Verify = true }, nil, p.client("anybody"), "PONG"},
		{"mapped", func(f *certs.Files) { f.VerifyAndMap = true }, users, p.client("alice"), "PONG"},
		{"mapped to nobody", func(f *certs.Files) { f.VerifyAndMap = true }, users, p.client("bob"), "-ERR 'Authorization Violation'"},
		{"from another authority", func(f *certs.Files) { f.Verify = true }, nil, newPKI(t).client("alice"), ""},
		{"not pinned", func(f *certs.Files) { f.Verify, f.PinnedCerts = true, []string{hash} }, nil, pinned, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			node := startNode(t, Options{TLS: p.options(test.tune), Authenticator: test.users})
			nc, info := dialPlain(t, node)
			if !info.TLSVerify {
				t.Error("INFO lacks tls_verify")
			}
			test.config.RootCAs = p.client("").RootCAs
			secure := tls.Client(nc, test.config)
			io.WriteString(secure, wiretest.ConnectQuiet+"PING\r\n")
			answer := make([]byte, max(1, len(test.want)))
			n, err := io.ReadFull(secure, answer)
			if string(answer[:n]) != test.want {
				t.Errorf("%q, %v, want %q", answer[:n], err, test.want)
			}
		})
	}
	t.Run("pinned", func(t *testing.T) {
		c := p.issue("good")
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			t.Fatal(err)
		}
		n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.Verify, f.PinnedCerts = true, []string{c.Pin} })})
		config := p.client("")
		config.Certificates = []tls.Certificate{pair}
		dialTLS(t, n, config, wiretest.ConnectQuiet+"PING\r\n").Want("PONG\r\n")
	})
}

func TestTLSHandshakeFirst(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	first := func(t *testing.T, n *Node) {
		secure := tls.Client(dialRaw(t, n), p.client(""))
		if info := readInfo(t, secure); !info.TLSRequired || info.TLSAvailable != n.options().TLS.AllowPlain {
			t.Errorf("INFO %+v", info)
		}
		wrapConn(t, secure, wiretest.ConnectQuiet+"PING\r\n").Want("PONG\r\n")
	}
	t.Run("only", func(t *testing.T) {
		node := func(timeout time.Duration) *Node {
			return startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.HandshakeFirst, f.Timeout = true, timeout })})
		}
		first(t, node(wiretest.Timeout))
		if rest, err := io.ReadAll(dialRaw(t, node(100*time.Millisecond))); len(rest) > 0 || err != nil {
			t.Errorf("without a handshake: %q, %v", rest, err)
		}
	})
	t.Run("with a delay", func(t *testing.T) {
		node := func(delay time.Duration) *Node {
			return startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.HandshakeFirst, f.HandshakeDelay = true, delay })})
		}
		first(t, node(wiretest.Timeout))
		dialTLS(t, node(20*time.Millisecond), p.client(""), wiretest.ConnectQuiet+"PING\r\n").Want("PONG\r\n")
	})
	t.Run("with a delay, or plain", func(t *testing.T) {
		node := func(delay time.Duration) *Node {
			return startNode(t, Options{TLS: p.options(func(f *certs.Files) {
				f.HandshakeFirst, f.HandshakeDelay, f.AllowPlain = true, delay, true
			})})
		}
		nc, info := dialPlain(t, node(20*time.Millisecond))
		if info.TLSRequired || !info.TLSAvailable {
			t.Errorf("INFO %+v", info)
		}
		wrapConn(t, nc, wiretest.ConnectQuiet+"PING\r\n").Want("PONG\r\n")
		first(t, node(wiretest.Timeout))
	})
}

func TestTLSAllowPlain(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	node := func(timeout time.Duration) *Node {
		return startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.AllowPlain, f.Timeout = true, timeout })})
	}
	n := node(wiretest.Timeout)
	sub := dial(t, n, wiretest.ConnectQuiet+"SUB foo 1\r\nPING\r\n")
	sub.Want("PONG\r\n")
	dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"PUB foo 2\r\nhi\r\nPING\r\n").Want("PONG\r\n")
	sub.Want(wiretest.Msg("foo", "1", "hi"))
	// A client that stays silent beyond the handshake timeout is treated as plaintext.
	late := dial(t, node(100*time.Millisecond), "")
	late.Conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
	if _, err := late.Reader.ReadByte(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a silent client: %v", err)
	}
	late.Conn.SetReadDeadline(time.Time{})
	late.Send(wiretest.ConnectQuiet + "PING\r\n")
	late.Want("PONG\r\n")
}

func TestTLSRateLimit(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.RateLimit = 1 })})
	wiretest.Eventually(t, "a connection is refused", func() bool {
		nc, _ := dialPlain(t, n)
		defer nc.Close()
		err := tls.Client(nc, p.client("")).Handshake()
		var record tls.RecordHeaderError
		return errors.As(err, &record) && string(record.RecordHeader[:]) == "-ERR "
	})
}

// TestTLSRateLimitIsShared checks that one address above the handshake rate limit does not lock out others.
func TestTLSRateLimitIsShared(t *testing.T) {
	p := newPKI(t)
	n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.RateLimit = 20 })})
	for range 5 {
		for range 40 {
			dialFrom(t, n, "127.0.0.2").Close()
		}
		dialTLS(t, n, p.client(""), wiretest.ConnectQuiet).Sync()
	}
}

// TestTLSNewCertificate replaces the certificate of a running node.
func TestTLSNewCertificate(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	var current atomic.Pointer[tls.Config]
	opts := p.options(nil)
	current.Store(opts.Config())
	n := startNode(t, Options{TLS: &TLSOptions{Config: current.Load}})
	commonName := func() string {
		nc, _ := dialPlain(t, n)
		secure := tls.Client(nc, p.client(""))
		if err := secure.Handshake(); err != nil {
			t.Fatal(err)
		}
		return secure.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	old := dialTLS(t, n, p.client(""), wiretest.ConnectQuiet)
	if name := commonName(); name != "server" {
		t.Errorf("certificate of %q", name)
	}
	p.server = p.issue("renewed")
	current.Store(p.options(nil).Config())
	if name := commonName(); name != "renewed" {
		t.Errorf("certificate of %q", name)
	}
	old.Send("PING\r\n")
	old.Want("PONG\r\n")
}

// TestTLSShutdown stops a node with clients before and after their handshake.
func TestTLSShutdown(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	for _, tune := range []func(*certs.Files){
		nil,
		func(f *certs.Files) { f.HandshakeFirst = true },
		func(f *certs.Files) { f.HandshakeFirst, f.HandshakeDelay = true, wiretest.Timeout },
		func(f *certs.Files) { f.AllowPlain = true },
	} {
		opts := p.options(tune)
		opts.Timeout = wiretest.Timeout
		n := startNode(t, Options{TLS: opts})
		silent := dialRaw(t, n)
		wiretest.Eventually(t, "the client is accepted", func() bool { return n.Stats().Connections == 1 })
		var connected *wiretest.Conn
		if !opts.HandshakeFirst {
			connected = dialTLS(t, n, p.client(""), wiretest.ConnectQuiet+"PING\r\n")
			connected.Want("PONG\r\n")
		}
		begun := time.Now()
		if err := n.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if d := time.Since(begun); d > wiretest.Timeout/2 {
			t.Errorf("it took %v to stop", d)
		}
		if _, err := io.ReadAll(silent); err != nil && !errors.Is(err, net.ErrClosed) {
			t.Logf("silent client: %v", err)
		}
		if connected != nil {
			if _, err := io.ReadAll(connected.Reader); err != nil {
				t.Errorf("the TLS stream did not end cleanly: %v", err)
			}
		}
	}
}

// TestPanicInHandshake checks that a panic in a TLS handshake closes only that connection. A nil private key
// causes the panic.
func TestPanicInHandshake(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{TLS: &TLSOptions{HandshakeFirst: true, Config: func() *tls.Config {
		return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{{}}, PrivateKey: (*ecdsa.PrivateKey)(nil)}}}
	}}})
	for i := range uint64(3) {
		if err := tls.Client(dialRaw(t, n), &tls.Config{InsecureSkipVerify: true}).Handshake(); err == nil {
			t.Error("the handshake has succeeded")
		}
		wiretest.Eventually(t, "the panic is counted", func() bool { return n.Stats().PanickedClients == i+1 })
	}
	wiretest.Eventually(t, "no client is left", func() bool { return n.clients.Stats().Connections == 0 })
}

package mesh

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"shoal/membership"
	"shoal/node/certs"
	"shoal/node/transport/memnet"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// handleEcho registers ECHO, which sends the peer's ID and then echoes.
func handleEcho(m *Mesh) {
	m.Handle("ECHO", func(nc net.Conn, peerID string) {
		io.WriteString(nc, peerID)
		io.Copy(nc, nc)
	})
}

func wrap(t *testing.T, nc net.Conn, err error) *wiretest.Conn {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return &wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReader(nc)}
}

func dialEcho(t *testing.T, from, to *Mesh) *wiretest.Conn {
	t.Helper()
	nc, err := from.Dial(t.Context(), to.id, "ECHO")
	p := wrap(t, nc, err)
	p.Want(from.id)
	return p
}

func startEchoPair(t *testing.T, o ClusterOptions, tune ...func(*Mesh)) (a, b *Mesh) {
	t.Helper()
	tune = append(tune, handleEcho)
	a = startPeer(t, "a", o, nil, tune...)
	b = startPeer(t, "b", o, []*Mesh{a}, tune...)
	waitForMesh(t, []*Mesh{a, b})
	return a, b
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestStreams(t *testing.T) {
	p := newPKI(t)
	for name, o := range map[string]ClusterOptions{
		"open":        {},
		"password":    secretCluster(),
		"TLS":         {User: "u", Password: "opensesame", TLS: p.mutual(p.server, nil)},
		"certificate": {User: "CN=server", TLS: p.mutual(p.server, func(f *certs.Files) { f.VerifyAndMap = true })},
	} {
		for _, network := range []Network{testNet, new(sockets)} {
			t.Run(fmt.Sprintf("%s on %T", name, network), func(t *testing.T) {
				a, b := startEchoPair(t, o, func(m *Mesh) { m.network = network })
				text := strings.Repeat("0123456789", 100_000)
				for _, c := range []*wiretest.Conn{dialEcho(t, a, b), dialEcho(t, b, a)} {
					var writer sync.WaitGroup
					writer.Go(func() { io.WriteString(c.Conn, text) })
					c.Want(text)
					writer.Wait()
					if a.lobby.Shed(0) != nil || b.lobby.Shed(0) != nil {
						t.Error("an authenticated stream is in the lobby")
					}
					c.Conn.Close()
				}
				wiretest.Eventually(t, "no stream is left", func() bool { return len(a.streams.list())+len(b.streams.list()) == 0 })
			})
		}
	}
}

// joinFake registers a route from a server with the given shoal extension in its INFO and the given cluster address.
func joinFake(t *testing.T, m *Mesh, id, shoal, addr string) {
	t.Helper()
	dialRoute(t, m, fmt.Sprintf(`CONNECT {"cluster":"C","user":"u","pass":"opensesame"}`+"\r\n"+
		`INFO {"server_id":%q,"server_name":%[1]q,"cluster":"C","shoal":%s,"ip":"nats-route://%s/"}`+"\r\nPONG\r\n", id, shoal, addr))
	wiretest.Eventually(t, "there is a route", func() bool { return m.routes.has(id) })
}

func TestStreamErrors(t *testing.T) {
	a, b := startEchoPair(t, secretCluster())
	joinFake(t, a, "NATS", "null", "127.0.0.1:1")
	joinFake(t, a, "OLD", `{"proto":4}`, "127.0.0.1:2")
	for _, tt := range []struct{ id, word, want string }{
		{b.id, "CLOCK", "No Handler For CLOCK"},
		{b.id, "GOSSIP", "reserved"},
		{b.id, "A\r\nB", "capital letters"},
		{"NOBODY", "ECHO", "no route"},
		{"NATS", "ECHO", "not a shoal node"},
		{"OLD", "ECHO", "older version"},
	} {
		_, err := a.Dial(t.Context(), tt.id, tt.word)
		wantError(t, err, tt.want)
	}
	for word, want := range map[string]string{"ECHO": "already", "CONNECT": "reserved", "": "capital letters"} {
		wantError(t, a.Handle(word, func(net.Conn, string) {}), want)
	}
}

// TestStreamImpostor checks that Dial accepts only a listener that proves the password, and never reveals it.
func TestStreamImpostor(t *testing.T) {
	const genuine = `INFO {"server_id":"X","auth_required":true,"shoal":{"proto":5,"nonce":"00"}}` + "\r\n"
	m, f := startPeer(t, "n", secretCluster(), nil), newFake(t)
	joinFake(t, m, "X", `{"proto":5}`, f.addr())
	for _, tt := range []struct{ send, want string }{
		{genuine + "+OK \r\n", "has not proved"},
		{genuine + "+OK " + strings.Repeat("00", 32) + "\r\n", "has not proved"},
		{strings.Replace(genuine, "true", "false", 1), "no password"},
		{strings.Replace(genuine, "00", "", 1), "offers no proof"},
		{strings.Replace(genuine, "X", "Y", 1), "another server"},
		{strings.Replace(genuine, "shoal", "other", 1), "not a shoal node"},
	} {
		var dialer sync.WaitGroup
		dialer.Go(func() {
			_, err := m.Dial(t.Context(), "X", "ECHO")
			wantError(t, err, tt.want)
		})
		if got := f.serve(tt.send, nil); strings.Contains(got, "opensesame") {
			t.Errorf("the impostor received %q", got)
		}
		dialer.Wait()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := m.Dial(ctx, "X", "ECHO"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a silent listener: %v", err)
	}
}

// bytewise is a network whose accepted connections read one byte at a time.
type bytewise struct{ Network }

type bytewiseListener struct{ net.Listener }

func (b bytewise) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	l, err := b.Network.Listen(ctx, network, addr)
	return bytewiseListener{l}, err
}

func (l bytewiseListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	return &stream{Conn: nc, reader: iotest.OneByteReader(nc)}, err
}

func TestFirstLineInPieces(t *testing.T) {
	o := secretCluster()
	o.GossipProfile = membership.Local
	a, b := startEchoPair(t, o, func(m *Mesh) { m.network = bytewise{testNet} })
	waitForMembers(t, []*Mesh{a, b})
	dialEcho(t, a, b)
}

func TestStreamFirstLines(t *testing.T) {
	const refused, body = "-ERR 'Authorization Violation'\r\n", `{"name":"D","cluster":"C","shoal_nonce":"d","shoal_proof":"PROOF"}` + "\r\n"
	for _, tt := range []struct{ name, word, send, want string }{
		{"genuine", "ECHO", "ECHO 1 " + body + "early", "+OK PROOF\r\nDearly"},
		{"proof for another word", "RAFT", "ECHO 1 " + body, refused},
		{"proof for a route", "", "ECHO 1 " + body, refused},
		{"route with the proof for a stream", "ECHO", "CONNECT " + body, refused},
		{"another ID", "ECHO", "ECHO 1 " + strings.Replace(body, "D", "E", 1), refused},
		{"unknown version", "ECHO", "ECHO 2 " + body, refused},
		{"unknown word without proof", "", "RAFT 1 " + body, refused},
		{"no proof", "", `ECHO 1 {"name":"D","cluster":"C","user":"u"}` + "\r\n", refused},
		{"password in clear", "", `ECHO 1 {"name":"D","cluster":"C","user":"u","pass":"opensesame"}` + "\r\n", refused},
		{"endless line", "", "ECHO 1 " + strings.Repeat("x", maxFirstLine), refused},
		{"old gossip", "", "GOSSIP 1\r\n", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := startPeer(t, "n", secretCluster(), nil, handleEcho)
			nc, err := testNet.DialContext(t.Context(), "tcp", m.Addr().String())
			p := wrap(t, nc, err)
			info, err := readInfo(p.Reader, "", false)
			if err != nil {
				t.Fatal(err)
			}
			ours, theirs := proofs(keyFor(tt.word, testKey()), info.Shoal.Nonce, "d", m.id, "D", "C", "")
			p.Send(strings.Replace(tt.send, "PROOF", hex.EncodeToString(ours), 1))
			p.Want(strings.Replace(tt.want, "PROOF", hex.EncodeToString(theirs), 1))
			if tt.name != "genuine" {
				p.WantEnd("")
			}
		})
	}
	dialRoute(t, startLone(t, handleEcho), `ECHO 1 {"name":"D","cluster":"other"}`+"\r\n").Want("-ERR '" + wire.TextWrongCluster)
}

func TestIncompleteFirstLine(t *testing.T) {
	m := startPeer(t, "n", secretCluster(), nil, handleEcho, func(m *Mesh) { m.lobby.Max = 1 })
	evicted := dialRoute(t, m, "ECHO 1 {")
	reload(t, m, func(o *Options) { o.AuthTimeout = 50 * time.Millisecond })
	late := dialRoute(t, m, "ECH")
	wantClosed(t, evicted)
	late.WantEnd("-ERR 'Authentication Timeout'\r\n")
}

func wantClosed(t *testing.T, p *wiretest.Conn) {
	t.Helper()
	p.Conn.SetReadDeadline(time.Now().Add(wiretest.Timeout))
	if _, err := io.ReadAll(p.Reader); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
}

// TestStreamCertificateRules tightens the rules of one server while the route stays.
func TestStreamCertificateRules(t *testing.T) {
	p := newPKI(t)
	a, b := startEchoPair(t, ClusterOptions{User: "CN=other", TLS: p.mutual(p.server, nil)})
	dialEcho(t, b, a)
	reload(t, a, func(o *Options) { o.Cluster.TLS = p.mutual(p.server, func(f *certs.Files) { f.VerifyAndMap = true }) })
	_, err := b.Dial(t.Context(), a.id, "ECHO")
	wantError(t, err, "Authorization Violation")
	_, err = a.Dial(t.Context(), b.id, "ECHO")
	wantError(t, err, "certificate")
}

func TestReloadClosesStreams(t *testing.T) {
	p := newPKI(t)
	pinned := p.mutual(p.server, func(f *certs.Files) { f.PinnedCerts = []string{p.issue("other").Pin} })
	for _, revoke := range []func(*Options){
		func(o *Options) { o.Cluster.Password = "new" },
		func(o *Options) { o.Cluster.TLS = pinned },
	} {
		a, b := startEchoPair(t, ClusterOptions{TLS: p.mutual(p.server, nil)})
		in, out := dialEcho(t, b, a), dialEcho(t, a, b)
		reload(t, a, func(o *Options) { o.MaxPingsOut++ })
		in.Send("open")
		in.Want("open")
		reload(t, a, revoke)
		wantClosed(t, in)
		wantClosed(t, out)
	}
}

func TestCloseWaitsForHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		a, b := startEchoPair(t, ClusterOptions{}, func(m *Mesh) { m.network = network })
		var returned atomic.Bool
		a.Handle("SLOW", func(nc net.Conn, _ string) {
			io.Copy(io.Discard, nc)
			time.Sleep(wiretest.Timeout / 2) // on the fake clock
			returned.Store(true)
		})
		nc, err := b.Dial(t.Context(), a.id, "SLOW")
		in, out := wrap(t, nc, err), dialEcho(t, a, b)
		synctest.Wait()
		if err := shutdown(a); err != nil || !returned.Load() {
			t.Errorf("shutdown: %v, handler returned: %v", err, returned.Load())
		}
		wantClosed(t, in)
		wantClosed(t, out)
	})
}

package node

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"shoal/node/transport"
)

// logBuffer is a log that a test reads.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// plant makes a node panic that looks up who gets messages to a subject: a subscription there has no connection.
func plant(n *Node, subject string) {
	s := &subscription{subject: subject}
	s.account.Store(n.accounts.global)
	n.accounts.global.index.Insert(subject, "", s)
}

// TestPanicEndsOneConnection has the reader of a client, and that of a route, panic in the middle of a batch. Others
// get neither half a message nor wait for that reader.
func TestPanicEndsOneConnection(t *testing.T) {
	for _, kind := range []string{"client", "route"} {
		t.Run(kind, func(t *testing.T) {
			var log logBuffer
			n := startNode(t, Options{
				ServerName: "n",
				Logger:     slog.New(slog.NewTextHandler(&log, nil)),
				Cluster:    ClusterOptions{Name: "C", Host: "127.0.0.1", Port: RandomPort, NoGossip: true},
			})
			plant(n, "boom")
			s := dial(t, n, quiet+"SUB a 1\r\nSUB a.* 2\r\nSUB once 3\r\nUNSUB 3 1\r\n")
			s.sync()

			var p *peer
			if kind == "client" {
				p = dial(t, n, quiet+"SUB a 1\r\n")
				p.sync()
				p.send("PUB a 2\r\nhi\r\nPUB once 2\r\nhi\r\nPUB a.b 2\r\nhi\r\nPUB boom 2\r\nhi\r\n")
				p.wantEnd("-ERR 'Internal Error'\r\n")
			} else {
				p = dialRoute(t, n, aRoute("X")+"PONG\r\n")
				for p.line() != "PING" {
				}
				p.send("RMSG $G a 2\r\nhi\r\nRMSG $G once 2\r\nhi\r\nRMSG $G a.b 2\r\nhi\r\nRMSG $G boom 2\r\nhi\r\n")
				for p.line() != "-ERR 'Internal Error'" {
				}
				p.wantEnd("")
			}
			eventually(t, "the connection is gone", func() bool { return n.clients.count() == 1 && len(n.routes.everyone()) == 0 })

			// The subscriber is served, and nobody keeps it from unsubscribing.
			q := dial(t, n, quiet+"PUB a 2\r\nho\r\nPUB once 2\r\nho\r\n")
			q.sync()
			s.want(message("a", "1", "ho"))
			s.send("UNSUB 1\r\nUNSUB 2\r\n")
			s.sync()
			if got := n.accounts.len(); got != 1 {
				t.Errorf("%d subscriptions are left, want the one that was planted", got)
			}
			if kind == "client" {
				closed := n.closed.all()
				if len(closed) != 1 || closed[0].Reason != "Internal Error" {
					t.Errorf("monitoring shows %+v", closed)
				}
			}
			if s := n.Stats(); s.PanickedClients+s.PanickedRoutes != 1 || (s.PanickedRoutes == 1) != (kind == "route") {
				t.Errorf("%d clients and %d routes are counted", s.PanickedClients, s.PanickedRoutes)
			}
			faults := regexp.MustCompile("(?m)^.* level=ERROR .*$").FindAllString(log.String(), -1)
			if len(faults) != 1 || !strings.Contains(faults[0], "nil pointer") || !strings.Contains(faults[0], "cache.go") {
				t.Errorf("the log says %q", faults)
			}
		})
	}
}

// TestPanicInHandshake has a client end whose handshake of TLS panics, as a certificate of the node has no key.
func TestPanicInHandshake(t *testing.T) {
	n := startNode(t, Options{TLS: &TLSOptions{HandshakeFirst: true, Config: func() *tls.Config {
		return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{{}}, PrivateKey: (*ecdsa.PrivateKey)(nil)}}}
	}}})
	for i := range uint64(3) {
		if err := tls.Client(bare(t, n), &tls.Config{InsecureSkipVerify: true}).Handshake(); err == nil {
			t.Error("the handshake has succeeded")
		}
		eventually(t, "the panic is counted", func() bool { return n.Stats().PanickedClients == i+1 })
	}
	eventually(t, "nobody is left", func() bool { return n.clients.count() == 0 })
}

// TestPanicGoesOn has functions panic that may leave something half done that others use. Nothing holds that panic up.
func TestPanicGoesOn(t *testing.T) {
	n := startNode(t, Options{})
	plant(n, "x")
	c := n.newClient(newSink(t))
	for name, f := range map[string]func() error{
		"an unknown file": func() error { panic("x") },
		"the index":       func() error { n.accounts.global.index.All(nil); return nil },
		"the accounts":    func() error { (*account)(nil).insert(nil); return nil },
		"sending":         func() error { new(conn).Send(&transport.Buffer{Data: []byte("x")}); return nil },
	} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: the panic was held up", name)
				}
			}()
			err := c.guard(f)
			t.Errorf("%s: there was no panic, %v", name, err)
		}()
	}
	want := errors.New("x")
	if err := c.guard(func() error { return want }); err != want {
		t.Errorf("got %v", err)
	}
}

// TestContainedFiles checks that the files are there from which a panic ends one connection, and that defer
// releases every lock that they take.
func TestContainedFiles(t *testing.T) {
	lock := regexp.MustCompile(`(?m)^\s*(\S+)\.(R?)Lock\(\)\n\s*(.*)$`)
	for _, name := range contained {
		dir, file := filepath.Split(name)
		text, err := os.ReadFile(filepath.Join(map[string]string{"node/": ".", "auth/": "auth", "transport/": "transport", "subjects/": "../subjects"}[dir], file))
		if err != nil {
			t.Error(err)
		}
		for _, m := range lock.FindAllStringSubmatch(string(text), -1) {
			if want := "defer " + m[1] + "." + m[2] + "Unlock()"; m[3] != want {
				t.Errorf("%s: %s.%sLock is followed by %q, want %q", name, m[1], m[2], m[3], want)
			}
		}
	}
}

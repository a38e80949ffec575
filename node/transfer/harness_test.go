package transfer_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/node/handover"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) {
	flag.Set("test.parallel", "4") // the command line overrides this
	goleak.VerifyTestMain(m)
}

const secret = "correct-horse"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// server is a line of nodes that take over from each other.
type server struct {
	*node.Node
	t         testing.TB
	options   node.Options
	relayTime time.Duration
	sent      []recorded // by the old node, in the last upgrade
}

func withDefaults(o node.Options) node.Options {
	o.Host, o.Port = "127.0.0.1", node.RandomPort
	o.AuthTimeout, o.WriteDeadline = cmp.Or(o.AuthTimeout, wiretest.Timeout), 2*wiretest.Timeout
	return o
}

func newNode(t testing.TB, o node.Options) *node.Node {
	t.Helper()
	n, err := node.New(withDefaults(o))
	must(t, err)
	t.Cleanup(func() {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		n.Shutdown(ended)
	})
	return n
}

func start(t testing.TB, o node.Options) *server {
	t.Helper()
	s := &server{Node: newNode(t, o), t: t, options: o, relayTime: time.Hour}
	must(t, s.Start(context.Background()))
	return s
}

func newPair(t testing.TB) (a, b *handover.Conn) {
	x, y, err := handover.Pair()
	must(t, err)
	return handover.NewConn(x), handover.NewConn(y)
}

// try attempts an upgrade. It shows each message to pass, and cuts the connection if that reports false.
func (s *server) try(pass func(m *handover.Message) bool) (node.HandOverResult, error) {
	o := s.options
	o.Predecessor, s.sent = new(s.Identity()), nil
	next := newNode(s.t, o)
	old, fromOld := newPair(s.t)
	successor, fromNew := newPair(s.t)
	var wg sync.WaitGroup
	for from, to := range map[*handover.Conn]*handover.Conn{fromOld: fromNew, fromNew: fromOld} {
		wg.Go(func() {
			defer to.Close()
			for {
				m, err := from.Next()
				if err == nil && from == fromOld {
					s.sent = append(s.sent, recorded{m.Kind, m.Body, len(m.Files)})
				}
				if err != nil || pass != nil && !pass(&m) || m.Kind != "" && to.Forward(m) != nil {
					handover.CloseFiles(m.Files)
					return
				}
			}
		})
	}
	var takeErr error
	wg.Go(func() {
		takeErr = next.TakeOver(context.Background(), successor)
		successor.Close()
	})
	result, err := s.HandOver(context.Background(), old, node.HandOverOptions{RelayTime: s.relayTime})
	old.Close()
	if wg.Wait(); (err == nil) != (takeErr == nil) {
		s.t.Fatalf("the old node says %v, and the new one %v", err, takeErr)
	}
	if err == nil {
		s.Node = next
	}
	for _, m := range s.sent {
		if strings.Contains(string(m.Body), secret) {
			s.t.Errorf("the message %s has a secret: %q", m.Kind, m.Body)
		}
	}
	return result, err
}

// upgradeWith tries again if a busy machine misses a deadline.
func (s *server) upgradeWith(pass func(m *handover.Message) bool) (result node.HandOverResult) {
	s.t.Helper()
	wiretest.Eventually(s.t, "the upgrade is in time", func() bool {
		var err error
		if result, err = s.try(pass); !errors.Is(err, os.ErrDeadlineExceeded) {
			must(s.t, err)
		}
		return err == nil
	})
	return result
}

func (s *server) upgrade() node.HandOverResult {
	s.t.Helper()
	return s.upgradeWith(nil)
}

// withoutPings hides the pings of a server, which come at any time on a slow machine.
type withoutPings struct{ net.Conn }

func (c withoutPings) Read(b []byte) (n int, err error) {
	for n == 0 && err == nil {
		n, err = c.Conn.Read(b)
		n = copy(b, strings.ReplaceAll(string(b[:n]), "PING\r\n", ""))
	}
	return n, err
}

func dialRaw(t testing.TB, addr net.Addr) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", addr.String())
	must(t, err)
	t.Cleanup(func() { nc.Close() })
	return nc
}

func (s *server) open(nc net.Conn, send string) *wiretest.Conn {
	s.t.Helper()
	return wiretest.Open(s.t, withoutPings{nc}, send)
}

func (s *server) dial(send string) *wiretest.Conn {
	s.t.Helper()
	return s.open(dialRaw(s.t, s.Addr()), send)
}

// sendPart sends bytes that get no response, and waits until the node has read them.
func (s *server) sendPart(p *wiretest.Conn, part string) {
	s.t.Helper()
	since := time.Now().UnixNano()
	p.Send(part)
	wiretest.Eventually(s.t, "the bytes are read", func() bool {
		for _, c := range s.Broker().Sessions() {
			if c.State().LastInput >= since && c.IsResting() {
				return true
			}
		}
		return false
	})
}

func login(user string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"user":%q,"pass":%q}`+"\r\n", user, secret)
}

func users(t testing.TB, list ...auth.User) *auth.Users {
	u, err := auth.New(auth.Config{Users: list})
	must(t, err)
	return u
}

// mutualTLS returns options and a client configuration with one certificate.
func mutualTLS(t testing.TB) (*node.TLSOptions, *tls.Config) {
	ca, err := certtest.New(t.TempDir())
	must(t, err)
	cert, err := ca.Issue("server", nil)
	must(t, err)
	source, err := certs.LoadMutual(certs.Files{CertFile: cert.CertFile, KeyFile: cert.KeyFile, CAFile: ca.CAFile, Timeout: wiretest.Timeout})
	must(t, err)
	config := source.Config().Clone()
	config.ServerName = "127.0.0.1"
	return node.NewTLSOptions(source), config
}

func wantDone(t testing.TB, n *node.Node) {
	t.Helper()
	select {
	case <-n.Done():
	case <-time.After(wiretest.Timeout):
		t.Fatal("the old node does not end")
	}
}

package transport

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node/certs/certtest"
	"shoal/node/transport/memnet"
)

// tcpPair returns the two ends of a TCP connection.
func tcpPair(t testing.TB) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if b, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if a, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// noOwner ignores all callbacks.
type noOwner struct{}

func (noOwner) Idle() {}

func (noOwner) Sending([]byte) {}

func (noOwner) Slow() {}

func (noOwner) Silent() {}

// open returns a connection on nc with its own engine.
func open(t testing.TB, nc net.Conn) *Conn {
	e, err := NewEngine(Options{PendingBudget: 1 << 30}, func(func(*Conn, string) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	var limits atomic.Pointer[Limits]
	limits.Store(&Limits{MaxPending: 64 << 20, WriteDeadline: time.Minute})
	c := new(Conn)
	c.Open(e, nc, 1, noOwner{}, &limits)
	return c
}

// serverTLS returns options with a new certificate.
func serverTLS(t testing.TB) *TLSOptions {
	a, err := certtest.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	files, err := a.Issue("server", nil)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	return &TLSOptions{Timeout: time.Minute, Config: func() *tls.Config { return &tls.Config{Certificates: []tls.Certificate{cert}} }}
}

// pairFunc returns the two ends of a new connection.
type pairFunc func(testing.TB) (a, b net.Conn)

func memoryPair(t testing.TB) (a, b net.Conn) {
	a, b = memnet.Pipe()
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

// onEachNetwork runs a test on real sockets and in memory.
func onEachNetwork(t *testing.T, test func(*testing.T, pairFunc)) {
	t.Run("tcp", func(t *testing.T) { test(t, tcpPair) })
	t.Run("memory", func(t *testing.T) { test(t, memoryPair) })
}

package transport

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"io"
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
func open(t testing.TB, nc net.Conn) *Conn { return openOn(t, newEngine(t, Options{}), nc, Limits{}) }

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

// testTimeout bounds every wait in the tests.
const testTimeout = time.Minute

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func noClients(func(*Conn, string) bool) {}

// newEngine returns an engine, and checks at the end of the test that it holds no memory.
func newEngine(t testing.TB, o Options) *Engine {
	o.PendingBudget = cmp.Or(o.PendingBudget, 1<<30)
	e, err := NewEngine(o, noClients)
	check(t, err)
	t.Cleanup(func() {
		e.Goroutines.Wait()
		wantNoMemory(t, e)
	})
	return e
}

func wantNoMemory(t testing.TB, e *Engine) {
	t.Helper()
	if pending, arriving := e.Memory(); pending != 0 || arriving != 0 || e.budget.queued.Load() != 0 {
		t.Errorf("the engine holds %d pending, %d arriving and %d queued bytes", pending, arriving, e.budget.queued.Load())
	}
}

// newLimits fills in generous defaults.
func newLimits(l Limits) *atomic.Pointer[Limits] {
	l.MaxPending, l.WriteDeadline = cmp.Or(l.MaxPending, 64<<20), cmp.Or(l.WriteDeadline, testTimeout)
	p := new(atomic.Pointer[Limits])
	p.Store(&l)
	return p
}

// openOn returns a connection that is cut at the end of the test.
func openOn(t testing.TB, e *Engine, nc net.Conn, l Limits) *Conn {
	c := new(Conn)
	c.Open(e, nc, 1, noOwner{}, newLimits(l))
	t.Cleanup(func() { c.Cut(&Ending{Reason: ReasonKicked}) })
	return c
}

// startTLS runs a handshake between c and its peer, and returns the peer's decrypted stream.
func startTLS(t testing.TB, c *Conn, peer net.Conn) net.Conn {
	client, o := tls.Client(peer, &tls.Config{InsecureSkipVerify: true}), serverTLS(t)
	done := make(chan error, 1)
	go func() { done <- client.Handshake() }()
	check(t, c.StartTLS(o, o.Config(), tls.Server))
	check(t, <-done)
	return client
}

// send sends data as one message.
func send(c *Conn, data []byte) {
	var b Buffer
	b.AddMessage(c.engine, nil, data, len(data))
	c.Send(&b)
	b.Reset(c.engine)
}

// wantBytes checks the next bytes of nc.
func wantBytes(t testing.TB, nc net.Conn, want []byte) {
	t.Helper()
	nc.SetReadDeadline(time.Now().Add(testTimeout))
	got := make([]byte, len(want))
	if n, err := io.ReadFull(nc, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes %.20q (%v), want %d bytes %.20q", n, got, err, len(want), want)
	}
}

// countingOwner counts callbacks.
type countingOwner struct {
	noOwner
	idle, slow, silent atomic.Int32
}

func (o *countingOwner) Idle()   { o.idle.Add(1) }
func (o *countingOwner) Slow()   { o.slow.Add(1) }
func (o *countingOwner) Silent() { o.silent.Add(1) }

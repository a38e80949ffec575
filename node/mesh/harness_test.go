package mesh

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node/auth"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/node/transport/memnet"
	"shoal/wire"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) {
	// Most tests wait for timers. Those that need much CPU, or punctual gossip, are not parallel.
	flag.Set("test.parallel", "3") // the command line overrides this
	goleak.VerifyTestMain(m)
}

// testNet is the network of all tests that need no sockets.
var testNet = memnet.New()

// testHost stands in for a node.
type testHost struct {
	name     string
	draining atomic.Bool
	failure  atomic.Pointer[error]
	running  context.Context
	stop     context.CancelFunc
	done     chan struct{}
}

func hostOf(m *Mesh) *testHost { return m.host.(*testHost) }

func (h *testHost) Name() string                { return h.name }
func (h *testHost) ClientURLs() (_, _ []string) { return nil, nil }
func (h *testHost) Status() (_, _, _ bool)      { return h.draining.Load(), false, false }
func (h *testHost) PeersChanged()               {}
func (h *testHost) FreeFile()                   {}
func (h *testHost) StateSaved(error)            {}

func (h *testHost) Fail(err error) {
	h.failure.Store(&err)
	h.stop()
}

func (h *testHost) err() error {
	if err := h.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// newMesh returns a mesh on a new broker. It sends no pings, because tests expect exact bytes.
func newMesh(t testing.TB, o Options, accounts ...pubsub.AccountOptions) *Mesh {
	t.Helper()
	o.ID = cmp.Or(o.ID, "N"+(rand.Text() + rand.Text() + rand.Text())[:55])
	o.Start, o.Version, o.SystemAccount = time.Now(), "1", pubsub.SystemAccount
	o.MaxPayload, o.MaxPingsOut, o.AuthTimeout = 1<<20, 2, cmp.Or(o.AuthTimeout, wiretest.Timeout)
	o.FirstPing, o.IdlePing = time.Hour, time.Hour
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Network == nil {
		o.Network = testNet
	}
	b, err := pubsub.New(pubsub.Options{
		Accounts: accounts, SystemAccount: o.SystemAccount, Clustered: true, ClusterName: o.Cluster.Name,
		MaxControlLine: 4 << 10, MaxPayload: o.MaxPayload, MaxPending: 64 << 20, WriteDeadline: wiretest.Timeout,
		NoQueueWatch: true, Transport: transport.Options{PendingBudget: 1 << 30}, Logger: o.Logger,
	})
	if err != nil {
		t.Fatal(err)
	}
	h := &testHost{name: cmp.Or(o.ServerName, o.ID), done: make(chan struct{})}
	h.running, h.stop = context.WithCancel(context.Background())
	m, err := New(b, h, o)
	if err != nil {
		t.Fatal(err)
	}
	m.keyCache.keys = map[[2]string][]byte{{"u", "opensesame"}: testKey(), {"CN=member", "s3cret"}: testKey()}
	return m
}

// testKey derives the key of the usual password only once, because that is slow by design.
// It also stands in for the key of TestRouteCertificates, where all nodes have the same password.
var testKey = sync.OnceValue(func() []byte { return new(keyCache).key("u", "opensesame") })

// start runs a mesh as a node does, until the test ends.
func start(t testing.TB, m *Mesh, afterListen ...func()) (err error) {
	h := hostOf(m)
	if err := m.Listen(h.running); err != nil {
		return err
	}
	for _, f := range afterListen {
		f()
	}
	alarms, stopAlarms := context.WithCancel(context.Background())
	m.engine.Goroutines.Go(func() { m.engine.Alarms.Run(alarms) })
	if m.Addr() != nil {
		err = m.Start(h.running)
	}
	context.AfterFunc(h.running, func() {
		m.Withdraw(true)
		m.Close(func() {})
		stopAlarms()
		m.engine.Goroutines.Wait()
		close(h.done)
	})
	t.Cleanup(func() {
		if err := shutdown(m); err != nil {
			t.Error(err)
		}
	})
	return cmp.Or(err, h.err())
}

func shutdown(m *Mesh) error {
	hostOf(m).stop()
	select {
	case <-hostOf(m).done:
		return nil
	case <-time.After(wiretest.Timeout):
		return errors.New("the mesh does not stop")
	}
}

// startNode creates a mesh, applies tune to it and starts it.
func startNode(t testing.TB, o Options, tune ...func(*Mesh)) *Mesh {
	t.Helper()
	m := newMesh(t, o)
	for _, f := range tune {
		f(m)
	}
	if err := start(t, m); err != nil {
		t.Fatal(err)
	}
	return m
}

func reload(t testing.TB, m *Mesh, change func(*Options)) {
	t.Helper()
	o := *m.options()
	change(&o)
	if err := m.Reload(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

// testClient is a client session without authentication. The user name selects the account.
type testClient struct {
	pubsub.Client
	broker *pubsub.Broker
}

func openClient(m *Mesh, nc net.Conn) *testClient {
	c := &testClient{broker: m.broker}
	c.Open(m.broker, nc, c)
	return c
}

func (c *testClient) Inspect([]byte) error          { return nil }
func (c *testClient) Closed(*transport.Ending, int) {}

func (c *testClient) Handle(op *wire.Op) error {
	switch op.Verb {
	case wire.Ping:
		c.Reply(pongLine)
	case wire.Connect:
		o := wire.DefaultConnect
		if err := o.Merge(op.Arg); err != nil {
			return err
		}
		c.broker.BlockReload()
		err := c.Login(&auth.Identity{Account: cmp.Or(o.User, pubsub.GlobalAccount)})
		c.broker.UnblockReload()
		if err != nil {
			return err
		}
		c.Connect(&o)
	}
	return nil
}

// dial connects a client to the broker of a mesh and sends the given bytes.
func dial(t testing.TB, m *Mesh, send string) *wiretest.Conn {
	t.Helper()
	ours, theirs := memnet.Pipe()
	context.AfterFunc(hostOf(m).running, func() { theirs.Close() })
	c := openClient(m, ours)
	c.SendLine([]byte("INFO {}\r\n"))
	m.engine.Goroutines.Go(func() { c.Serve(nil) })
	return wiretest.Open(t, theirs, send)
}

package pubsub

import (
	"cmp"
	"log/slog"
	"net"
	"testing"

	"go.uber.org/goleak"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/node/transport/memnet"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// raceEnabled is set under the race detector, which makes a sync.Pool drop items.
var raceEnabled bool

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testOptions returns o with usual values for all required fields that are zero.
func testOptions(o Options) Options {
	o.SystemAccount, o.Clustered = SystemAccount, true
	o.MaxControlLine, o.MaxPayload, o.MaxPending = 4<<10, cmp.Or(o.MaxPayload, 1<<20), cmp.Or(o.MaxPending, 64<<20)
	o.WriteDeadline, o.Transport.PendingBudget = wiretest.Timeout, 1<<30
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}

// newBroker returns a broker whose alarms run until the test ends.
func newBroker(t testing.TB, o Options) *Broker {
	t.Helper()
	b, err := New(testOptions(o))
	if err != nil {
		t.Fatal(err)
	}
	b.Engine.Goroutines.Go(func() { b.Engine.Alarms.Run(t.Context()) })
	t.Cleanup(b.Engine.Goroutines.Wait)
	return b
}

// reload changes the options, and keeps all clients.
func reload(t testing.TB, b *Broker, change func(*Options)) {
	t.Helper()
	o := *b.options()
	change(&o)
	err := b.Reload(o, func(r *Review) {
		for _, c := range b.sessions.allClients() {
			r.Keep(c)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// testHandler answers PING and accepts every CONNECT. The user of a client names its account.
type testHandler struct{ *Session }

func (testHandler) Inspect([]byte) error { return nil }

func (testHandler) Closed(*transport.Ending, int) {}

func (h testHandler) Handle(op *wire.Op) error {
	switch {
	case op.Verb == wire.Ping:
		h.Reply([]byte(wire.PongLine))
	case op.Verb == wire.Connect && h.isRoute:
		h.route.SetPeer(Peer{Name: "X"}, true)
		h.route.Trust()
		h.route.Join()
	case op.Verb == wire.Connect:
		o := wire.DefaultConnect
		h.broker.BlockReload()
		err := cmp.Or(o.Merge(op.Arg), h.client.Login(&auth.Identity{Account: o.User}))
		h.broker.UnblockReload()
		h.client.Connect(&o)
		return err
	}
	return nil
}

func newClient(b *Broker, nc net.Conn) *Client {
	c := new(Client)
	c.Open(b, nc, testHandler{&c.Session})
	return c
}

// dial connects a client in memory, and sends the given bytes.
func dial(t testing.TB, b *Broker, send string) (*wiretest.Conn, *Client) {
	ours, theirs := memnet.Pipe()
	c := newClient(b, ours)
	return serve(t, &c.Session, theirs, send), c
}

// dialRoute connects a trusted peer in memory.
func dialRoute(t testing.TB, b *Broker) (*wiretest.Conn, *Route) {
	ours, theirs := memnet.Pipe()
	r := new(Route)
	r.Open(b, ours, testHandler{&r.Session})
	return serve(t, &r.Session, theirs, "CONNECT {}\r\n"), r
}

func serve(t testing.TB, s *Session, theirs net.Conn, send string) *wiretest.Conn {
	s.SendLine([]byte("INFO {}\r\n"))
	s.broker.Engine.Goroutines.Go(func() { s.Serve(nil) })
	return wiretest.Open(t, theirs, send)
}

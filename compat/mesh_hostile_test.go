package compat

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
	"shoal/wire/wiretest"
)

// crossAccountConfig defines many paths for messages: imports that shorten or lengthen the subject, a chain
// through a third account, services and mappings. Each account has a user of the same name.
const crossAccountConfig = `
accounts {
	A {
		users: [ { user: A, password: p } ]
		trace_dest: told
		exports: [
			{ stream: "deliver.>" }, { stream: "p.*.*" }
			{ service: ask, allow_trace: true }, { service: "list.*", response_type: stream }
		]
		mappings { "m.*": "deliver.$1", "to.*": "deliver.to.$1" }
	}
	B {
		users: [ { user: B, password: p } ]
		imports: [
			{ stream: { account: A, subject: "deliver.>" }, to: "d.>", allow_trace: true }
			{ stream: { account: A, subject: "p.*.*" }, to: "price.in.$2.of.$1" }
			{ service: { account: A, subject: ask }, to: "a.much.longer.question" }
			{ service: { account: A, subject: "list.*" }, to: "l.*" }
		]
		exports: [ { stream: "d.>" } ]
		mappings { x: y }
	}
	C {
		users: [ { user: C, password: p } ]
		imports: [ { stream: { account: B, subject: "d.>" }, to: "what.has.come.over.two.accounts.>" } ]
	}
}
`

// TestMeshHostilePeer sends random traffic from an accepted peer through imports, mappings, queue groups and
// traces. The server's clients must keep working.
func TestMeshHostilePeer(t *testing.T) {
	t.Parallel()
	const duration = time.Second
	base := *seed
	if base == 0 {
		base = rand.Uint64N(1e9)
	}
	t.Logf("-seed=%d", base)
	settings := broker.Settings{"cluster_name": "C"}
	settings.AddConfig(crossAccountConfig)
	server := startServer(t, broker.Shoal, settings)
	t.Cleanup(func() {
		if log := server.Log(); t.Failed() || strings.Contains(log, "panic") {
			t.Errorf("the log is\n%s", shorten(log))
		}
	})
	connect := func(account string) *nats.Conn {
		nc, err := nats.Connect(server.URL(), nats.UserInfo(account, "p"), nats.NoReconnect(),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // ignore errors about malformed headers
			nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
				if err != nil {
					t.Errorf("the client of %s has lost its connection: %v", account, err)
				}
			}))
		must(t, err)
		t.Cleanup(nc.Close)
		// The client also receives the peer's messages.
		all, err := nc.Subscribe(">", func(*nats.Msg) {})
		must(t, err)
		must(t, all.SetPendingLimits(-1, -1))
		return nc
	}
	a, b, c := connect("A"), connect("B"), connect("C")
	_, err := a.Subscribe("list.honest", func(m *nats.Msg) { _ = m.Respond(m.Data) })
	must(t, err)
	near, err := b.SubscribeSync("d.honest")
	must(t, err)
	far, err := c.SubscribeSync("what.has.come.over.two.accounts.honest")
	must(t, err)
	flushAll(t, a, b, c)

	var sending sync.WaitGroup
	end := time.Now().Add(duration)
	for worker := range uint64(2) {
		sending.Go(func() {
			random := rand.New(rand.NewPCG(base, worker))
			for i := 0; time.Now().Before(end); i++ {
				choices := make([]byte, 1000)
				for i := range choices {
					choices[i] = byte(random.Uint32())
				}
				name := fmt.Sprintf("hostile-%d-%d", worker, i)
				if ok, err := sendToCluster(server.Cluster, routeHandshake(name, "C"), []byte(wiretest.Routed(choices, "none"))); !ok || err != nil {
					t.Errorf("%s: %v", name, err)
					return
				}
			}
		})
	}
	rounds := 0
	for ; time.Now().Before(end) && !t.Failed(); rounds++ {
		want := strconv.Itoa(rounds)
		must(t, a.Publish("deliver.honest", []byte(want)))
		for _, s := range []*nats.Subscription{near, far} {
			if m, err := s.NextMsg(meshTimeout); err != nil || string(m.Data) != want {
				t.Fatalf("%s: got %+v, %v, want %s", s.Subject, m, err, want)
			}
		}
		if m, err := b.Request("l.honest", []byte(want), meshTimeout); err != nil || string(m.Data) != want {
			t.Fatalf("the service has answered %+v, %v, want %s", m, err, want)
		}
	}
	sending.Wait()
	t.Logf("%d rounds", rounds)
}

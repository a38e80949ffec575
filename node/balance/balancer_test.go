package balance

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"go.uber.org/goleak"

	"shoal/node"
	"shoal/node/clients"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member is a node whose rounds the test runs, on a clock that is a minute ahead.
type member struct {
	*Balancer
	t    *testing.T
	now  time.Time
	off  atomic.Bool
	text wiretest.Log
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startCluster(t *testing.T, size int) (all []*member) {
	t.Parallel()
	for i := range size {
		m := &member{t: t, now: time.Now().Add(time.Minute)}
		o := node.Options{ServerName: string(rune('a' + i)), Host: "127.0.0.1", Port: node.RandomPort,
			Logger:    slog.New(slog.NewTextHandler(&m.text, nil)),
			WebSocket: &node.WebSocketOptions{Host: "127.0.0.1", Port: node.RandomPort, NoTLS: true},
			Cluster:   node.ClusterOptions{Name: "C", Host: "127.0.0.1", Port: node.RandomPort}}
		if i > 0 {
			o.Cluster.Join = []string{all[0].node.ClusterAddr().String()}
		}
		n, err := node.New(o)
		must(t, err)
		m.Balancer = New(n, func() bool { return !m.off.Load() })
		must(t, n.Start(context.Background()))
		t.Cleanup(func() { must(t, n.Shutdown(context.Background())) })
		all = append(all, m)
	}
	for _, m := range all {
		wiretest.Eventually(t, "all members respond", func() bool {
			got, err := m.survey(t.Context(), statusQuery{})
			return err == nil && len(got.included()) == size
		})
		m.round(t.Context(), m.now)
	}
	return all
}

func (m *member) count() int { return m.node.Clients().Stats().Connections }

func connect(t *testing.T, count int, name, url string, options ...nats.Option) (all []*nats.Conn) {
	t.Helper()
	for i := range count {
		nc, err := nats.Connect(url, append(options, nats.Name(fmt.Sprint(name, i)), nats.Timeout(wiretest.Timeout))...)
		must(t, err)
		t.Cleanup(nc.Close)
		all = append(all, nc)
	}
	return all
}

// runUntil runs rounds until the log has the text. The clock stands still while clients are on their way.
func (m *member) runUntil(text string) {
	m.t.Helper()
	wiretest.Eventually(m.t, "the log says "+text, func() bool {
		if m.follow(m.t.Context(), m.now); len(m.underWay) == 0 {
			m.now = m.now.Add(roundInterval / 10)
			m.round(m.t.Context(), m.now)
		}
		return strings.Contains(m.text.String(), text)
	})
}

func TestNewServerGetsItsShare(t *testing.T) {
	all := startCluster(t, 3)
	a, b, c := all[0], all[1], all[2]
	c.off.Store(true)
	conns := append(connect(t, 4, "web", a.node.WebSocketURL()), connect(t, 40, "tcp", a.node.ClientURL())...)
	a.runUntil("Balanced")
	if got := a.Counts(); got != (Counts{Arrived: b.count()}) || b.count() < 20 || b.count() > 23 || c.count() > 0 {
		t.Errorf("%+v, and the servers have %d, %d and %d clients", got, a.count(), b.count(), c.count())
	}
	for i, nc := range conns {
		if moved := nc.Stats().Reconnects; moved > 1 || moved == 1 != (i < b.count()) {
			t.Errorf("client %d has moved %d times", i, moved)
		}
	}
	if soon, later := len(b.movable(b.now)), len(b.movable(b.now.Add(window))); soon > 0 || later != b.count() {
		t.Errorf("the target may move %d clients now, and %d in an hour", soon, later)
	}
	closed, _ := a.node.Connections(clients.ConnectionQuery{State: clients.ConnectionClosed})
	if closed[0].Reason != "Moved For Balance" {
		t.Errorf("the reason is %q", closed[0].Reason)
	}
}

func TestFullServerRedirects(t *testing.T) {
	all := startCluster(t, 3)
	a, b, c := all[0], all[1], all[2]
	connect(t, 12, "list", a.node.ClientURL()+","+b.node.ClientURL()+","+c.node.ClientURL(), nats.DontRandomize())
	connect(t, 6, "other", b.node.ClientURL())
	must(t, b.node.Ask(t.Context(), a.node.ID(), orderRequest, nil, nil))
	a.runUntil("Balanced")
	if got := a.Counts(); got.Arrived <= got.Strayed || got.Arrived != c.count() { // a refusal may expire on a busy machine
		t.Errorf("%+v, and the target has %d clients", got, c.count())
	}
}

func TestReturningClientIsLeftAlone(t *testing.T) {
	a := startCluster(t, 2)[0]
	conns := connect(t, 4, "stubborn", a.node.ClientURL(), nats.IgnoreDiscoveredServers(), nats.ReconnectWait(time.Millisecond))
	a.memory.order(a.now)
	a.runUntil("no other client can be moved")
	conns[0].Close()
	connect(t, 1, "stubborn", a.node.ClientURL())
	if got, later := a.Counts(), a.movable(a.now.Add(2*window)); got != (Counts{Returned: 4}) || len(later) > 0 {
		t.Errorf("%+v, and these may move again: %v", got, later)
	}
}

func TestGivesUpIfClientsDoNotReconnect(t *testing.T) {
	a := startCluster(t, 2)[0]
	connect(t, 30, "once", a.node.ClientURL(), nats.NoReconnect())
	a.memory.order(a.now)
	wiretest.Eventually(t, "the server gives up", func() bool {
		a.now, a.pace.perRound = a.now.Add(roundInterval), maxPerRound
		a.round(t.Context(), a.now)
		return strings.Contains(a.text.String(), "moved clients do not reconnect")
	})
	if got := a.Counts(); got != (Counts{Missing: maxUnderWay}) {
		t.Errorf("got %+v", got)
	}
}

func TestNothingMoves(t *testing.T) {
	for want, change := range map[string]func(a, b *member){
		"balance is off": func(a, _ *member) { a.off.Store(true) },
		"drain":          func(_, b *member) { must(b.t, b.node.Drain(b.t.Context(), true)) },
		"b is being upgraded": func(_, b *member) {
			release, err := b.node.ClaimUpgrade()
			must(b.t, err)
			b.t.Cleanup(release)
			b.AwaitMoves()
		},
		"no address of its own": func(a, b *member) { must(b.t, b.node.Advertise(a.node.Addr().String())) },
		"no_advertise": func(a, _ *member) {
			o := a.node.Options()
			o.Cluster.NoAdvertise = true
			must(a.t, a.node.Reload(a.t.Context(), o))
		},
	} {
		t.Run(want, func(t *testing.T) {
			all := startCluster(t, 2)
			a := all[0]
			connect(t, 6, "c", a.node.ClientURL())
			change(a, all[1])
			wiretest.Eventually(t, "the plan says why", func() bool {
				p, err := a.Cluster(t.Context(), true)
				return strings.Contains(fmt.Sprint(p.Servers, err), want)
			})
			a.memory.order(a.now)
			if a.round(t.Context(), a.now); a.moving || a.count() != 6 {
				t.Errorf("clients were moved:\n%s", &a.text)
			}
		})
	}
}

func TestRefusalComesBeforeInfo(t *testing.T) {
	a := startCluster(t, 1)[0]
	a.gate.update(&notice{First: true, Refuse: []key{addressKey("127.0.0.1", false), addressKey("127.0.0.1", true)}}, a.now)
	nc, err := net.Dial("tcp", a.node.Addr().String())
	must(t, err)
	defer nc.Close()
	must(t, nc.SetDeadline(time.Now().Add(wiretest.Timeout)))
	if got, err := io.ReadAll(nc); err != nil || strings.Contains(string(got), "\r\n") {
		t.Errorf("got %q, %v, want no complete line", got, err)
	}
	if web, err := nats.Connect(a.node.WebSocketURL()); err == nil {
		web.Close()
		t.Error("the WebSocket client was admitted")
	}
	connect(t, 1, "tcp", a.node.ClientURL())
	connect(t, 1, "web", a.node.WebSocketURL())
}

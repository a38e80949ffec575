package transfer_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"shoal/membership"
	"shoal/node"
	"shoal/node/pubsub"
	"shoal/wire/wiretest"
)

func clusterOptions(c node.ClusterOptions) node.Options {
	c.Host, c.Port = "127.0.0.1", node.RandomPort
	return node.Options{Cluster: c}
}

// TestPeerSeesOnlyDifferences checks the bytes on a route.
func TestPeerSeesOnlyDifferences(t *testing.T) {
	s := start(t, clusterOptions(node.ClusterOptions{Name: "C", NoGossip: true}))
	c := s.dial(wiretest.ConnectQuiet + "SUB in 1\r\n")
	c.Sync()
	p := wiretest.Open(t, dialRaw(t, s.ClusterAddr()), wiretest.RouteHandshake("X")).FinishRoute("RS+ $G in")
	p.Reader.Reset(withoutPings{p.Conn})
	local, err := s.Broker().NewLocal(pubsub.LocalOptions{Account: node.GlobalAccount})
	must(t, err)
	defer local.Close()
	local.Subscribe(pubsub.LocalSubscription{Subject: "local", Handle: func(*pubsub.Message) {}})
	p.Want("RS+ $G local\r\n")
	p.Send("RS+ $G work q 3\r\nPING\r\nRMSG $G in 5\r\nhe")
	p.Want("PONG\r\n")

	old := s.Node
	s.upgrade()
	wantDone(t, old)
	p.Want("RS- $G local\r\n")
	p.Send("llo\r\n")
	c.Want(wiretest.Msg("in", "1", "hello"))
	c.Send("UNSUB 1\r\nPUB work 0\r\n\r\n")
	p.Want("RS- $G in\r\nRMSG $G work | q 0\r\n\r\n")
	p.Send("RS- $G work q\r\n")
	p.Sync()
	if r := s.Routes()[0]; r.Subscriptions != 0 || r.InMsgs != 1 {
		t.Errorf("got %+v", r)
	}
}

func startPair(t *testing.T, c node.ClusterOptions) (a, b *server, describe func() []string) {
	a = start(t, clusterOptions(c))
	c.Routes = []*url.URL{{Scheme: "nats", Host: a.ClusterAddr().String()}}
	b = start(t, clusterOptions(c))
	describe = func() (list []string) {
		for _, s := range []*server{a, b} {
			for _, r := range s.Routes() {
				if r.Synchronized {
					list = append(list, fmt.Sprint(r.ID, r.Start.UnixNano(), r.Solicited, r.Configured, r.Compression, s.ClusterName()))
				}
			}
			for _, m := range s.Members() {
				if m.IsLive() && m.State == membership.Active {
					list = append(list, fmt.Sprint(m.ID, m.Boot.Unix()))
				}
			}
		}
		return list
	}
	want := 2 * max(1, c.PoolSize)
	if !c.NoGossip {
		want += 4
	}
	wiretest.Eventually(t, "the cluster is complete", func() bool { return len(describe()) == want })
	return a, b, describe
}

func TestRoutesStay(t *testing.T) {
	encrypted, _ := mutualTLS(t)
	for name, c := range map[string]node.ClusterOptions{
		"gossip":     {},
		"pool":       {User: "u", Password: secret, PoolSize: 3, NoGossip: true},
		"TLS":        {TLS: encrypted, NoGossip: true},
		"compressed": {Compression: node.CompressionFast, NoGossip: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b, describe := startPair(t, c)
			before := describe()
			subscriber, publisher := a.dial(wiretest.ConnectQuiet+"SUB x 1\r\n"), b.dial(wiretest.ConnectQuiet)
			wiretest.Eventually(t, "the interest has arrived", func() bool { return b.Index(node.GlobalAccount).Subscriptions > 0 })
			for _, s := range []*server{a, b, a} {
				s.upgrade()
				publisher.Send("PUB x 0\r\n\r\n")
				subscriber.Want(wiretest.Msg("x", "1", ""))
				if err := a.UndrainMember(t.Context(), b.ID()); err == nil || !strings.Contains(err.Error(), "not draining") {
					t.Errorf("a command fails with %v", err) // its number must not look like a replay
				}
			}
			wiretest.Eventually(t, "all is as before", func() bool { return slices.Equal(describe(), before) })
		})
	}
}

// TestRoutesUnderOtherOptions changes what a route depends on. It is closed, and dialed again if that is possible.
func TestRoutesUnderOtherOptions(t *testing.T) {
	encrypted, _ := mutualTLS(t)
	pinned := *encrypted
	pinned.PinnedCerts = map[string]struct{}{strings.Repeat("0", 64): {}}
	for name, tt := range map[string]struct {
		change func(*server)
		routes int
	}{
		"TLS removed": {func(s *server) { s.options.Cluster.TLS = nil }, 0},
		"not pinned":  {func(s *server) { s.options.Cluster.TLS = &pinned }, 0},
		"password":    {func(s *server) { s.options.Cluster.User, s.options.Cluster.Password = "u", secret }, 0},
		"pool":        {func(s *server) { s.options.Cluster.PoolSize = 2 }, 1},
		"relay ends":  {func(s *server) { s.relayTime = 0 }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, _, _ := startPair(t, node.ClusterOptions{TLS: encrypted, NoGossip: true})
			old, id := a.Node, a.Routes()[0].ID
			tt.change(a)
			a.upgrade()
			wiretest.Eventually(t, "the route is replaced or gone", func() bool {
				routes := a.Routes()
				return len(routes) == tt.routes && (tt.routes == 0 || routes[0].ID != id)
			})
			wantDone(t, old)
		})
	}
}

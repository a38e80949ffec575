package monitor

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/node/jetstream"
	"shoal/streams/disk/disktest"
)

func TestReplicatedStreamReports(t *testing.T) {
	t.Parallel()
	var nodes []*testSource
	for _, name := range []string{"a", "b", "c"} {
		o := peerOptions(name, nodes...)
		o.JetStream = jetstream.Options{Enabled: true, FS: disktest.New(1).FS()}
		nodes = append(nodes, startNode(t, o))
	}
	a := nodes[0]
	nc, err := nats.Connect(a.node.ClientURL(), nats.Timeout(testTimeout))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, _ := nc.JetStream()
	a.eventually("there is a stream", func() bool {
		_, err := js.AddStream(&nats.StreamConfig{Name: "S", Replicas: 3})
		return err == nil
	})
	a.eventually("three healthy servers store it, one leads it, and one the catalog", func() bool {
		var stores, leads, listed, answers int
		for _, w := range nodes {
			m := New(w)
			z, err := m.Jsz(JszOptions{Raft: true, Streams: true, StreamLeaderOnly: true})
			if err != nil || m.Healthz(HealthzOptions{}).Status != "ok" || z.Meta.Quorum != 2 || z.Meta.Peer == "" || len(z.Meta.Replicas) != 2 {
				return false
			}
			stores, leads, listed = stores+z.Streams, leads+z.StreamsLeader, listed+len(z.AccountDetails[0].Streams)
			if _, err := m.Jsz(JszOptions{LeaderOnly: true}); err != ErrNotLeader {
				answers++
			}
		}
		return stores == 3 && leads == 1 && listed == 1 && answers == 1
	})
	a.want(a.get("/varz"), map[string]any{"jetstream.meta.name": "east", "jetstream.meta.cluster_size": 3, "jetstream.stats.ha_assets": 2,
		"jetstream.stats.storage": 0})
	a.wantStatus("/jsz?streams=1&raft=1", 200, "stream_raft_group")

	handler := a.handler()
	for i, want := range [][]string{{"1", "0", "0"}, {"1", "1", "0"}, {"0", "0", "1"}} {
		if i > 0 {
			nodes[i].node.Shutdown(t.Context())
		}
		a.eventually("the metrics show the missing servers", func() bool {
			_, m := a.scrape(handler)
			return slices.Equal(want, []string{m["shoal_catalog_has_leader"], m["shoal_streams_under_replicated"], m["shoal_streams_without_leader"]})
		})
	}
	a.wantStatus("/healthz", 503, "no leader")
	a.wantStatus("/healthz?js-meta-only=1", 503, "no leader")
	a.wantStatus("/healthz?js-server-only=1", 200, "ok")
}

// TestStreamsOfAPeer opens the page of streams on a server without streams. Then a nats-server with JetStream joins.
func TestStreamsOfAPeer(t *testing.T) {
	a, _, _ := startStreams(t, peerOptions("a"))
	New(a)
	b := startNode(t, peerOptions("b", a))
	b.eventually("there is a route", func() bool { return len(b.node.Routes()) > 0 })
	wantViews := func(fields map[string]any) {
		var views []any
		if err := json.Unmarshal(get(b.handler(), "GET", "/dashboard/streams.json?filter=s+c").Body.Bytes(), &views); err != nil {
			t.Fatal(err)
		}
		b.want(map[string]any{"v": views}, fields)
	}
	wantViews(map[string]any{
		"v.0.server": "a", "v.0.totals.consumers": 2, "v.0.streams": nil, "v.0.consumers.0.consumer": "C", "v.0.consumers.0.pending": 2,
		"v.0.replication.nodes.0.leads": 1,
	})

	nc, err := net.Dial("tcp", a.node.ClusterAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	fmt.Fprint(nc, `CONNECT {"cluster":"east"}`+"\r\n"+
		`INFO {"server_id":"N","server_name":"n","cluster":"east","host":"127.0.0.1","port":1,"jetstream":true}`+"\r\nPONG\r\n")
	a.eventually("a gives way", func() bool { return len(a.node.JetStream().Warnings()) > 0 })
	a.wantStatus("/healthz", 200, "paused while n is connected")
	a.node.JetStream().Stop(jetstream.ErrOtherServer) // as on a server without streams
	a.eventually("a has stopped", func() bool { return len(a.node.Warnings()) > 0 })
	a.wantStatus("/healthz", 200, "runs without streams")
	wantViews(map[string]any{"v.0.server": "a", "v.0.totals": nil})
}

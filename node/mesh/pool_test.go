package mesh

import (
	"fmt"
	"strings"
	"testing"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

func TestNegotiateCompression(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ ours, theirs, want string }{
		{"off", "", "off"},
		{"off", "accept", "off"},
		{"off", "s2_fast", "off"},
		{"accept", "", "off"},
		{"accept", "off", "off"},
		{"accept", "not supported", "off"},
		{"accept", "accept", "off"},
		{"accept", "s2_best", "s2_best"},
		{"accept", "s2_auto", "s2_fast"},
		{"s2_better", "accept", "s2_better"},
		{"s2_auto", "s2_fast", "s2_auto"},
		{"s2_fast", "off", "off"},
		{"s2_fast", "zip", ""},
		{"off", "zip", ""},
	} {
		got, err := negotiateCompression(tt.ours, tt.theirs)
		if got != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%q and %q: %q, %v, want %q", tt.ours, tt.theirs, got, err, tt.want)
		}
	}
}

// TestPooledAndCompressed mixes pool sizes and all compression modes in one mesh.
func TestPooledAndCompressed(t *testing.T) {
	t.Parallel()
	clusters := []ClusterOptions{
		{PoolSize: 3, Compression: CompressionFast},
		{PoolSize: 3, Compression: CompressionAccept},
		{PoolSize: 2, Compression: CompressionBest},
		{Compression: CompressionAuto},
		{PoolSize: 1, Compression: CompressionOff},
		{Compression: CompressionBetter},
		{Compression: CompressionUncompressed},
	}
	var nodes []*Mesh
	for i, cluster := range clusters {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), cluster, nodes[:min(i, 1)]))
	}
	size := func(a, b int) int { return max(1, poolSize(clusters[a].PoolSize, clusters[b].PoolSize)) }
	full := func() bool {
		for i, m := range nodes {
			want := 0
			for k := range nodes {
				if k != i {
					want += size(i, k)
				}
			}
			if routes := m.Routes(false); len(routes) != want || !m.Synchronized() {
				return false
			}
		}
		return true
	}
	wiretest.Eventually(t, "all pools are full", full)
	for i, m := range nodes {
		for _, r := range m.Routes(false) {
			var k int
			if _, err := fmt.Sscanf(r.RemoteName, "n%d", &k); err != nil {
				t.Fatal(err)
			}
			mode, err := negotiateCompression(clusters[i].Compression, clusters[k].Compression)
			if err != nil || (mode == CompressionOff) != (r.Compression == CompressionOff) {
				t.Errorf("n%d to n%d: %s", i, k, r.Compression)
			}
		}
	}
	big := strings.Repeat("0123456789", 5_000)
	var subs []*wiretest.Conn
	for _, m := range nodes {
		s := dial(t, m, wiretest.ConnectQuiet+"SUB all 1\r\n")
		s.Sync()
		subs = append(subs, s)
	}
	for _, m := range nodes {
		waitForInterest(t, m, len(nodes)-1)
	}
	send := func() {
		t.Helper()
		for i, m := range nodes {
			text := fmt.Sprintf("%d of %s", i, big)
			p := dial(t, m, wiretest.ConnectQuiet+fmt.Sprintf("PUB all %d\r\n%s\r\nPUB all 5\r\nhello\r\n", len(text), text))
			p.Sync()
			for _, s := range subs {
				s.Want(wiretest.Msg("all", "1", text) + wiretest.Msg("all", "1", "hello"))
			}
		}
	}
	send()
	// A lost route of a pool is dialed again.
	lost := nodes[0].routes.registered()[0]
	lost.Cut(&transport.Ending{Reason: transport.ReasonRouteRemoved})
	wiretest.Eventually(t, "the connection has ended", func() bool {
		for _, r := range nodes[0].routes.registered() {
			if r == lost {
				return false
			}
		}
		return true
	})
	wiretest.Eventually(t, "all pools are full again", full)
	for _, m := range nodes {
		waitForInterest(t, m, len(nodes)-1)
	}
	send()
}

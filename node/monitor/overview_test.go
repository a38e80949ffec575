package monitor

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node"
	"shoal/wire/wiretest"
)

// startMembers starts a gossiping cluster and waits until all nodes know each other.
func startMembers(t *testing.T, count int) []*testSource {
	t.Helper()
	var nodes []*testSource
	for i := range count {
		o := peerOptions(fmt.Sprintf("n%d", i))
		o.Cluster.NoGossip, o.Cluster.GossipProfile = false, membership.Local
		if i > 0 {
			o.Cluster.Join = []string{nodes[0].node.ClusterAddr().String()}
		}
		nodes = append(nodes, startNode(t, o))
	}
	for _, w := range nodes {
		wiretest.Eventually(t, "the mesh is complete", func() bool {
			return w.node.Stats().Remotes == count-1 && len(w.node.Members()) == count && w.node.Synchronized()
		})
	}
	return nodes
}

func TestOverview(t *testing.T) {
	nodes := startMembers(t, 3)
	monitors := []*Monitor{New(nodes[0]), New(nodes[1]), New(nodes[2])}
	sample := func(at time.Time) {
		for _, m := range monitors {
			m.history.record(m.source.Node(), at)
		}
	}
	for _, m := range monitors {
		t.Cleanup(m.StartSampling())
	}
	nodes[1].client(wiretest.ConnectQuiet + "SUB orders.> 1\r\nSUB other 2\r\nPING\r\n")
	wiretest.Eventually(t, "n0 knows both subscriptions", func() bool {
		return slices.ContainsFunc(nodes[0].node.Routes(), func(r node.RouteInfo) bool { return r.Subscriptions == 2 })
	})
	monitors[0].Overview(t.Context(), false) // starts the sampling of subjects
	later := time.Now().Add(subjectWatchPeriod / 2)
	sample(later)
	nodes[0].client(wiretest.ConnectQuiet + strings.Repeat("PUB orders.new 4\r\n1234\r\n", 50) + "PING\r\n")
	wiretest.Eventually(t, "all messages are delivered and counted", func() bool {
		return nodes[0].node.Stats().InMsgs == 50 && nodes[1].node.Stats().OutMsgs == 50
	})
	sample(later.Add(10 * time.Second))

	list := monitors[0].Overview(t.Context(), true)
	wiretest.Eventually(t, "no server is suspect", func() bool { // as it may briefly be on a busy machine
		for _, server := range list {
			if server.Liveness == "suspect" {
				list = monitors[0].Overview(t.Context(), true)
				return false
			}
		}
		return true
	})
	if len(list) != 3 {
		t.Fatalf("there are %d servers, want 3", len(list))
	}
	byName := make(map[string]*ServerStats)
	for _, server := range list {
		if server.Stats == nil {
			t.Fatalf("%s sent no statistics: %s", server.Name, server.Silent)
		}
		if server.Self != (server.Name == "n0") || server.Liveness != "alive" {
			t.Errorf("got %+v", server)
		}
		if got := len(server.Stats.Routes); got != 2 {
			t.Errorf("%s has %d routes, want 2", server.Name, got)
		}
		if got := len(server.Stats.Samples); got < 2 {
			t.Errorf("%s has %d samples, want at least 2", server.Name, got)
		}
		byName[server.Name] = server.Stats
	}
	from, to := byName["n0"], byName["n1"]
	if last := from.Samples[len(from.Samples)-1]; last.InMsgs != 5 || last.InBytes != 20 || last.OutMsgs != 0 {
		t.Errorf("n0 has %+v, want 5 messages with 20 bytes a second", last)
	}
	if last := to.Samples[len(to.Samples)-1]; last.OutMsgs != 5 || last.InMsgs != 0 {
		t.Errorf("n1 has %+v, want 5 messages a second", last)
	}
	if got, want := fmt.Sprint(to.Subjects), "[{$G orders.> 5 1}]"; got != want {
		t.Errorf("n1 has subjects %v, want %v", got, want)
	}
	for _, r := range from.Routes {
		if want := map[string]float64{nodes[1].node.ID(): 5, nodes[2].node.ID(): 0}[r.To]; r.Msgs != want {
			t.Errorf("the route to %s has %v messages a second, want %v", r.To, r.Msgs, want)
		}
	}
}

func TestOverviewOfSingleNode(t *testing.T) {
	for _, name := range []string{"single", ""} {
		w := startNode(t, node.Options{ServerName: name})
		warning := node.Warning{Kind: node.WarnLogFile, Text: "The disk is full"}
		w.node.Warn(warning.Kind, warning.Text)
		list := New(w).Overview(t.Context(), false)
		if len(list) != 1 || list[0].Name != cmp.Or(name, w.node.Name()) || !list[0].Self || list[0].Stats == nil {
			t.Fatalf("overview = %+v", list)
		}
		if got := list[0].Stats.Warnings; len(got) != 1 || got[0] != warning {
			t.Errorf("warnings = %v, want %v", got, warning)
		}
	}
}

func TestOverviewOfPeerWithoutMonitor(t *testing.T) {
	list := New(startMembers(t, 2)[0]).Overview(t.Context(), false)
	if len(list) != 2 || list[1].Stats != nil || list[1].Silent != "n1 runs without a monitor" {
		t.Errorf("overview = %+v", list)
	}
}

// TestStatsListRoutes checks the fields that failure detection reads, with and without a monitor.
func TestStatsListRoutes(t *testing.T) {
	nodes := startMembers(t, 2)
	New(nodes[0])
	for i, w := range nodes {
		var got struct{ Routes []struct{ To string } }
		err := w.node.Ask(t.Context(), nodes[1-i].node.ID(), "figures", struct{}{}, &got)
		if err != nil || len(got.Routes) != 1 || got.Routes[0].To != w.node.ID() {
			t.Errorf("n%d got %+v, %v", i, got, err)
		}
	}
}

func TestHistoryIsBounded(t *testing.T) {
	n := startNode(t, node.Options{}).node
	var h history
	for i := range maxSamples + 10 {
		h.record(n, time.Now().Add(time.Duration(i)*time.Hour))
	}
	if got := len(h.get(true)); got != maxSamples {
		t.Errorf("got %d samples, want %d", got, maxSamples)
	}
	if got := len(h.get(false)); got != 1 {
		t.Errorf("got %d latest samples, want 1", got)
	}
}

func TestSubscriptionSampleIsBounded(t *testing.T) {
	w := startNode(t, node.Options{})
	w.client(wiretest.ConnectQuiet + "SUB a 1\r\nSUB b 2\r\nSUB c 3\r\nPING\r\n")
	w.client(wiretest.ConnectQuiet + "SUB d 1\r\nPING\r\n")
	for limit, want := range []int{0, 1, 1, 3, 4, 4} {
		if got := slices.Collect(w.node.Broker().SampleSubscriptions(limit)); len(got) != want {
			t.Errorf("limit %d: got %v, want %d subscriptions", limit, got, want)
		}
	}
}

func TestSilentPeerIsSuspect(t *testing.T) {
	if s := serverOfRoute(&node.RouteInfo{Silent: time.UnixMilli(7)}); s.Liveness != "suspect" || s.Since != 7 {
		t.Errorf("got %+v, want suspect since 7", s)
	}
}

// forwardOnce forwards one connection to addr, until cut is called.
func forwardOnce(t *testing.T, addr net.Addr) (from string, cut func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if in, err := l.Accept(); err == nil {
			defer in.Close()
			wg.Go(func() { io.Copy(out, in) })
			io.Copy(in, out)
		}
	})
	cut = func() {
		l.Close()
		out.Close()
		wg.Wait()
	}
	t.Cleanup(cut)
	return l.Addr().String(), cut
}

// TestOverviewAfterLostRoute checks that the lost peer is listed by name, and that the node reports being alone.
func TestOverviewAfterLostRoute(t *testing.T) {
	t.Parallel()
	peer := peerOptions("n0")
	peer.Cluster.Advertise = "127.0.0.1:1" // leaves no way around the forwarder
	addr, cut := forwardOnce(t, startNode(t, peer).node.ClusterAddr())
	var log wiretest.Log
	o := peerOptions("n1")
	o.Cluster.Advertise = "127.0.0.1:2"
	o.Logger, o.Cluster.Routes = slog.New(slog.NewTextHandler(&log, nil)), []*url.URL{{Scheme: "nats", Host: addr}}
	w := startNode(t, o)
	m := New(w)
	wiretest.Eventually(t, "n1 logs its peer", func() bool { return strings.Contains(log.String(), "n0") })
	cut()
	wiretest.Eventually(t, "n0 is missing", func() bool {
		list := m.Overview(t.Context(), false)
		return len(list) == 2 && list[0].Name == "n0" && list[0].Liveness == noRoute && list[0].Since != 0 && list[0].Stats == nil
	})
	wiretest.Eventually(t, "n1 is alone", func() bool { return w.node.Alone() != "" })
	if f := m.Overview(t.Context(), false)[1].Stats; f == nil || !strings.Contains(f.Alone, addr) {
		t.Errorf("statistics = %+v, want a reason that names %s", f, addr)
	}
}

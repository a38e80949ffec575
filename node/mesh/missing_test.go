package mesh

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/wire/wiretest"
)

// TestDegradedPairs adds a member with the right gossip key and the wrong password. All three servers report
// both missing routes.
func TestDegradedPairs(t *testing.T) {
	cluster := ClusterOptions{GossipProfile: membership.Local, GossipKeys: [][]byte{make([]byte, 32)}}
	nodes := []*Mesh{startPeer(t, "n0", cluster, nil)}
	cluster.Join = []string{nodes[0].Addr().String()}
	nodes = append(nodes, startPeer(t, "n1", cluster, nil))
	cluster.User, cluster.Password = "u", "another"
	other := startPeer(t, "x", cluster, nil)
	for _, m := range append(nodes, other) {
		wiretest.Eventually(t, "both pairs are degraded, from either end", func() bool {
			ends := make(map[string]bool)
			for _, p := range m.Degraded() {
				ends[p.From+p.To] = true
			}
			return ends["n0x"] && ends["n1x"] && ends["xn0"] && ends["xn1"] && len(ends) == 4
		})
	}
	if err := nodes[0].members.cluster.Load().SetTag(missingTag, strings.Repeat("X", maxMissing*(missingPrefix+1)-1)); err != nil {
		t.Errorf("the tag is too long: %v", err)
	}
	if err := shutdown(other); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "no pair is degraded", func() bool { return len(nodes[0].Degraded())+len(nodes[1].Degraded()) == 0 })
}

// TestDeadMembersAreNotWitnesses checks that a pair is logged only after a witness shows a sign of life.
func TestDeadMembersAreNotWitnesses(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	m := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	id := func(name string) string { return strings.Repeat(name, missingPrefix) }
	all := []membership.Member{
		{ID: id("a"), Name: "a", Self: true, Tags: map[string]string{missingTag: id("b")}}, {ID: id("b"), Name: "b"}, {ID: id("c"), Name: "c"},
	}
	heard := ""
	known := missing{pairs: make(map[[2]string]*pairState), checkAlive: func(who string, _ time.Time) bool { return who == heard }}
	began := time.Now()
	for i, step := range []struct{ heard, want string }{
		{"", ""}, {"", ""}, {"", ""}, {id("c"), "Server a does not reach b, though c does"},
	} {
		heard = step.heard
		before := len(log.String())
		known.collect(m, all, began.Add(time.Duration(i)*degradedAfter))
		if got := log.String()[before:]; !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("step %d: %q, want %q", i, got, step.want)
		}
	}
}

// TestSignsOfLife checks a member through its peers, its route and gossip.
func TestSignsOfLife(t *testing.T) {
	t.Parallel()
	nodes := startMembers(t, 3)
	waitForMembers(t, nodes)
	m, other := nodes[0], nodes[1]
	wiretest.Eventually(t, "a peer has a route to it", func() bool { return m.isReachedByPeers(t.Context(), other.id) })
	if m.isReachedByPeers(t.Context(), "nobody") {
		t.Error("a peer reports a route to an unknown server")
	}
	began := time.Now()
	wiretest.Eventually(t, "it is heard", func() bool { return m.members.checkAlive(other.id, began) })
	wiretest.Eventually(t, "it answers gossip", func() bool {
		m.members.checkMember(other.id)
		return !m.members.cluster.Load().LastResponse(other.id).IsZero()
	})
}

// TestBrokenPathInTheLog expects one line when two members lose their route and one when it returns, but none
// when a member dies.
func TestBrokenPathInTheLog(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	m := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	member := func(name string, liveness membership.Liveness, misses string) membership.Member {
		return membership.Member{ID: strings.Repeat(name, missingPrefix), Name: name, Liveness: liveness,
			Tags: map[string]string{missingTag: strings.Repeat(misses, missingPrefix)}}
	}
	for _, tt := range []struct {
		b    membership.Liveness
		want string
	}{
		{membership.Alive, "Servers a and b reach each other again"},
		{membership.Failed, ""},
	} {
		began, known := time.Now(), missing{checkAlive: func(string, time.Time) bool { return true }, pairs: make(map[[2]string]*pairState)}
		broken := []membership.Member{member("a", membership.Alive, "b"), member("b", membership.Alive, "a"), member("c", membership.Alive, "")}
		before := len(log.String())
		for i := range 5 {
			known.collect(m, broken, began.Add(time.Duration(i)*degradedAfter))
		}
		if got := log.String()[before:]; strings.Count(got, "\n") != 1 || !strings.Contains(got, "Server a does not reach b, though c does: ") {
			t.Errorf("the path is broken: %q", got)
		}
		before = len(log.String())
		known.collect(m, []membership.Member{member("a", membership.Alive, ""), member("b", tt.b, ""), broken[2]}, began.Add(time.Hour))
		if got := log.String()[before:]; !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("b is %v: %q, want %q", tt.b, got, tt.want)
		}
	}
}

// TestOneSidedRoute checks that a route counts as silent if the peer reports it missing.
func TestOneSidedRoute(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	joinRoute(t, m, "X")
	if r := m.Routes(false)[0]; !r.Silent.IsZero() {
		t.Fatalf("at first it is silent since %v", r.Silent)
	}
	since := time.Now()
	known := &m.members.missing
	known.mu.Lock()
	known.pairs = map[[2]string]*pairState{{"X", m.id}: {Pair: Pair{Since: since}, degraded: true}}
	known.mu.Unlock()
	if r := m.Routes(false)[0]; !r.Silent.Equal(since) {
		t.Errorf("it is silent since %v, want %v", r.Silent, since)
	}
}

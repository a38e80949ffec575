package node

import (
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/wire/wiretest"
)

// startDrainable starts a cluster whose nodes close their clients right after the grace period.
func startDrainable(t *testing.T, n int, grace time.Duration) []*Node {
	t.Helper()
	tune := func(n *Node) { setLameDuck(n, grace+100*time.Millisecond, grace) }
	var nodes []*Node
	for i := range n {
		cluster := ClusterOptions{GossipProfile: membership.Local}
		if i > 0 {
			cluster.Join = []string{nodes[0].ClusterAddr().String()}
		}
		nodes = append(nodes, startPeer(t, string(rune('a'+i)), cluster, nil, tune))
	}
	waitForMesh(t, nodes)
	return nodes
}

func stateOf(n *Node, id string) membership.State {
	for _, m := range n.Members() {
		if m.ID == id {
			return m.State
		}
	}
	return membership.Joining
}

func TestDrainAndUndrain(t *testing.T) {
	t.Parallel()
	nodes := startDrainable(t, 3, time.Millisecond)
	a, b := nodes[0], nodes[1]
	stay := dial(t, a, `CONNECT {"verbose":false,"protocol":1}`+"\r\nPING\r\n")
	stay.Want("PONG\r\n")
	moved := dial(t, b, wiretest.ConnectQuiet+"SUB work crew 1\r\nPING\r\n")
	moved.Want("PONG\r\n")
	keeps := dial(t, a, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	keeps.Sync()
	waitForInterest(t, a, 1)
	if err := a.DrainMember(t.Context(), b.ID(), false); err != nil {
		t.Fatal(err)
	}
	if !b.Draining() {
		t.Error("b is not draining")
	}
	own := b.Addr().String()
	stay.WantInfo(func(urls []string, _ bool) bool {
		return len(urls) == 2 && !strings.Contains(strings.Join(urls, " "), own)
	})
	moved.WantEnd("")
	if err := b.DrainMember(t.Context(), b.ID(), false); err != nil {
		t.Errorf("again: %v", err)
	}
	late := dial(t, b, "")
	late.WantEnd("-ERR 'Server Is Draining'\r\n")
	for _, n := range nodes {
		wiretest.Eventually(t, "all nodes see b as draining", func() bool { return stateOf(n, b.ID()) == membership.Draining })
	}
	if err := a.DrainMember(t.Context(), nodes[2].ID(), false); err == nil || !strings.Contains(err.Error(), "b is already draining") {
		t.Errorf("a second server drains: %v", err)
	}
	if err := a.UndrainMember(t.Context(), b.ID()); err != nil {
		t.Fatal(err)
	}
	stay.WantInfo(func(urls []string, _ bool) bool { return strings.Contains(strings.Join(urls, " "), own) })
	back := dial(t, b, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	back.Sync()
	for _, n := range nodes {
		wiretest.Eventually(t, "all nodes see b as active", func() bool { return stateOf(n, b.ID()) == membership.Active })
	}
	if err := a.UndrainMember(t.Context(), b.ID()); err == nil {
		t.Error("undraining an active node succeeded")
	}
	if err := a.DrainMember(t.Context(), nodes[2].ID(), false); err != nil {
		t.Errorf("another server afterwards: %v", err)
	}
	if err := a.DrainMember(t.Context(), b.ID(), true); err != nil {
		t.Errorf("by force: %v", err)
	}
	wiretest.Eventually(t, "the client is closed", func() bool { return b.Stats().Connections == 0 })
}

// TestUndrainKeepsClients cancels a drain before it closes any client.
func TestUndrainKeepsClients(t *testing.T) {
	t.Parallel()
	nodes := startDrainable(t, 2, time.Hour)
	a, b := nodes[0], nodes[1]
	in := dial(t, b, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	in.Sync()
	waitForInterest(t, a, 1)
	other := dial(t, a, wiretest.ConnectQuiet+"SUB work crew 1\r\n")
	other.Sync()
	waitForInterest(t, b, 1)
	if err := b.Drain(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	waitForInterest(t, a, 0) // the group has a member elsewhere
	if err := b.Undrain(); err != nil {
		t.Fatal(err)
	}
	waitForInterest(t, a, 1)
	in.Sync()
	p := dial(t, b, wiretest.ConnectQuiet)
	for range 50 {
		p.Send("PUB work 2\r\nhi\r\n")
	}
	p.Sync()
	in.Want(wiretest.Msg("work", "1", "hi")) // the member is chosen again
	if err := b.Drain(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if err := b.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := b.Undrain(); err == nil {
		t.Error("a node that has stopped was undrained")
	}
	if err := a.Drain(t.Context(), false); err == nil {
		t.Error("the last server drains")
	}
}

// TestDrainAllAtOnce drains all nodes at the same moment. At most one may succeed.
func TestDrainAllAtOnce(t *testing.T) {
	t.Parallel()
	nodes := startDrainable(t, 4, time.Hour)
	for range 5 {
		errs := make(chan error)
		for _, n := range nodes {
			go func() { errs <- n.Drain(t.Context(), false) }()
		}
		drains := 0
		for range nodes {
			if err := <-errs; err == nil {
				drains++
			}
		}
		if drains > 1 {
			t.Errorf("%d nodes drain", drains)
		}
		for _, n := range nodes {
			if n.Draining() {
				if err := n.Undrain(); err != nil {
					t.Error(err)
				}
			}
		}
		for _, n := range nodes {
			wiretest.Eventually(t, "no peer is draining", func() bool {
				for _, r := range n.mesh.Peers() {
					if r.Draining {
						return false
					}
				}
				return true
			})
		}
	}
}

func TestLameDuckAfterDrain(t *testing.T) {
	t.Parallel()
	nodes := startDrainable(t, 2, 100*time.Millisecond)
	b := nodes[1]
	p := dial(t, b, wiretest.ConnectQuiet)
	p.Sync()
	if err := b.Drain(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	if err := b.LameDuck(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.WantEnd("")
}

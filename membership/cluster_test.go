package membership

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestSingleNode(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	n := prepare(t, nw, "127.0.0.1:0")
	n.start("lone", []string{n.addr, "localhost:" + n.addr[strings.LastIndex(n.addr, ":")+1:]})
	eventually(t, "itself", func() string { return sees([]*testNode{n}, []*testNode{n}) })
	if h := n.Health(); h.Joined {
		t.Errorf("joined to itself: %+v", h)
	}
	if err := n.SetState(context.Background(), Active); err != nil {
		t.Error(err)
	}
	if err := n.Leave(context.Background()); err != nil {
		t.Error(err)
	}
	if err := n.SetTag("xy", "z"); err == nil {
		t.Error("a node that has left can be changed")
	}
}

func TestStateAndTags(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, newNetwork(), 3)
	waitConverged(t, nodes)
	for len(nodes[1].Changed()) > 0 {
		<-nodes[1].Changed()
	}
	if err := nodes[0].SetState(context.Background(), LameDuck); err != nil {
		t.Fatal(err)
	}
	select {
	case <-nodes[1].Changed():
	case <-time.After(testTimeout):
		t.Fatal("no change was signalled")
	}
	for i := range 50 {
		if err := nodes[0].SetTag("rd", fmt.Sprint("digest", i)); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the last tags", func() string {
		for _, n := range nodes {
			if m, _ := n.Member(nodes[0].o.ID); m.State != LameDuck || m.Tags["rd"] != "digest49" {
				return fmt.Sprintf("%s: %s %v", n.o.Name, m.State, m.Tags)
			}
		}
		return ""
	})
	for key, value := range map[string]string{"x": "y", "toolongakey": "x", "ab": strings.Repeat("x", 65), "cd": "\x1b[2J"} {
		if err := nodes[0].SetTag(key, value); err == nil {
			t.Errorf("tag %q was set to %q", key, value)
		}
	}
}

func TestSuspect(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string][][]byte{"plain": nil, "sealed": {bytes.Repeat([]byte{7}, 32)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nw := newNetwork()
			nodes := startCluster(t, nw, 4, func(o *Options) { o.Profile, o.Keys = LAN, keys })
			waitConverged(t, nodes)
			for len(nodes[0].Changed()) > 0 {
				<-nodes[0].Changed()
			}
			nw.partition(1, nodes[3])
			began := time.Now()
			waitLiveness(t, nodes[:3], nodes[3], Suspect)
			t.Logf("suspected everywhere after %v", time.Since(began).Round(time.Millisecond))
			select {
			case <-nodes[0].Changed():
			case <-time.After(testTimeout):
				t.Fatal("no change was signalled")
			}
			nw.partition(0, nodes[3])
			began = time.Now()
			waitConverged(t, nodes)
			t.Logf("alive everywhere %v after it was back", time.Since(began).Round(time.Millisecond))
			if m, _ := nodes[0].Member(nodes[3].o.ID); m.Incarnation == 0 {
				t.Error("the member is alive again without a refutation")
			}
			for _, n := range nodes {
				if h := n.Health(); h.Undecoded != 0 || h.Repairs != 0 {
					t.Errorf("%s: %+v", n.o.Name, h)
				}
			}
		})
	}
}

func TestMismatches(t *testing.T) {
	t.Parallel()
	key1, key2 := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
	named := func(name string, fixed bool) func(*Options) {
		return func(o *Options) { o.Cluster = func() (string, bool) { return name, fixed } }
	}
	keyed := func(keys ...[]byte) func(*Options) { return func(o *Options) { o.Keys = keys } }
	for _, tt := range []struct {
		name     string
		old, new func(*Options)
		oldLogs  []string
		newLogs  []string
	}{
		{"cluster name", named("A", true), named("B", true), []string{"new", `\"B\"`, `\"A\"`, "cluster name"}, []string{"old", `\"A\"`, "cluster name"}},
		{"key", keyed(key1), keyed(key2), []string{"has another cluster password or gossip key", "compare", "127.0.0.1:"}, []string{"has another cluster password or gossip key", "compare"}},
		{"no key there", keyed(), keyed(key1), []string{"this one has none", "compare", "127.0.0.1:"}, []string{"and this one has", "compare"}},
		{"no key here", keyed(key1), keyed(), []string{"and this one has", "compare", "127.0.0.1:"}, []string{"this one has none", "compare"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			nw := newNetwork()
			old := startNode(t, nw, "old", nil, tt.old)
			n := startNode(t, nw, "new", []string{old.addr}, tt.new)
			n.waitLog(append([]string{"Cannot join", old.addr}, tt.newLogs...)...)
			old.waitLog(tt.oldLogs...)
			waitConverged(t, []*testNode{old})
			waitConverged(t, []*testNode{n})
			if n.Join(context.Background(), []string{old.addr}) == nil || n.Health().LastJoinError == "" {
				t.Errorf("%+v", n.Health())
			}
		})
	}
	t.Run("a generated cluster name matches any name", func(t *testing.T) {
		t.Parallel()
		nw := newNetwork()
		a := startNode(t, nw, "a", nil, named("A", true))
		b := startNode(t, nw, "b", []string{a.addr}, named("random", false))
		waitConverged(t, []*testNode{a, b})
	})
}

// TestCheck checks a live member, a member that only other nodes reach, and a dead member.
func TestCheck(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	var reached atomic.Bool
	reached.Store(true)
	var asked atomic.Int32
	// With the WAN profile, gossip alone takes much longer than this test.
	a := startNode(t, nw, "a", nil, func(o *Options) {
		o.Profile = WAN
		o.ReachedByPeers = func(context.Context, string) bool {
			asked.Add(1)
			return reached.Load()
		}
	})
	b := startNode(t, nw, "b", []string{a.addr}, func(o *Options) { o.Profile = WAN })
	waitConverged(t, []*testNode{a, b})
	eventually(t, "an answer", func() string {
		a.Check(b.o.ID)
		if a.LastResponse(b.o.ID).IsZero() {
			return "none"
		}
		return ""
	})
	b.kill()
	eventually(t, "others are asked", func() string {
		a.Check(b.o.ID) // does nothing while the previous check is in progress
		if asked.Load() == 0 {
			return "they are not"
		}
		return ""
	})
	if m, _ := a.Member(b.o.ID); !m.IsLive() {
		t.Error("a member that other nodes reach was marked as dead")
	}
	reached.Store(false)
	eventually(t, "it is dead", func() string {
		a.Check(b.o.ID)
		if m, _ := a.Member(b.o.ID); m.Liveness != Failed {
			return m.Liveness.String()
		}
		return ""
	})
	if events := a.differences(a.serf.Members()); len(events) > 0 {
		t.Errorf("reconcile would undo the locally detected failure: %+v", events)
	}
}

func TestFailedMemberIsReplaced(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	a := startNode(t, nw, "a", nil)
	dying := startNode(t, nw, "b", []string{a.addr})
	waitConverged(t, []*testNode{a, dying})
	dying.kill()
	again := startNode(t, nw, "b", []string{a.addr})
	waitLiveness(t, []*testNode{a}, dying, Failed)
	eventually(t, "the failed member is removed", func() string {
		if m, ok := a.Member(dying.o.ID); ok {
			return m.Liveness.String()
		}
		return ""
	})
	waitConverged(t, []*testNode{a, again})
}

func TestKeyRotation(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	key1, key2 := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
	nodes := startCluster(t, nw, 4, func(o *Options) { o.Keys = [][]byte{key1} })
	waitConverged(t, nodes)
	ctx := context.Background()
	rest, away := nodes[:3], nodes[3]
	nw.partition(1, away)
	waitLiveness(t, rest, away, Failed)

	k := nodes[1].Keyring()
	if err := k.Install(ctx, key2); err != nil {
		t.Fatal(err)
	}
	if err := nodes[0].Keyring().Use(ctx, Fingerprint(key2)); err != nil {
		t.Fatal(err)
	}
	err := k.Remove(ctx, Fingerprint(key1))
	if err == nil || !strings.Contains(err.Error(), away.o.Name) {
		t.Fatalf("a key was removed that %s still needs: %v", away.o.Name, err)
	}
	if err := k.Remove(ctx, Fingerprint(key2)); err == nil {
		t.Error("the key in use was removed")
	}
	nw.partition(0, away)
	waitConverged(t, nodes) // although it missed the new primary key
	eventually(t, "the key that was missed", func() string {
		if got := away.Keyring().Keys(); len(got) != 2 || !bytes.Equal(got[0], key2) {
			return fmt.Sprintf("%d keys", len(got))
		}
		return ""
	})
	if err := nodes[2].Keyring().Remove(ctx, Fingerprint(key1)[:6]); err != nil {
		t.Fatal(err)
	}
	list, err := away.Keyring().List(ctx)
	if err != nil || len(list.Unreachable) != 0 || len(list.Keys) != 1 {
		t.Fatalf("%+v %v", list, err)
	}
	if k := list.Keys[0]; k.Fingerprint != Fingerprint(key2) || len(k.Holders) != 4 || len(k.Primary) != 4 {
		t.Errorf("%+v", k)
	}
	waitConverged(t, nodes)
	if err := startNode(t, newNetwork(), "plain", nil).Keyring().Install(ctx, key1); err != ErrPlaintext {
		t.Error(err)
	}
}

func TestQuery(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, newNetwork(), 5, func(o *Options) {
		id := o.ID
		o.Answer = func(name, from string, body []byte) []byte {
			if name != "echo" {
				return nil
			}
			return []byte(from[:4] + string(body) + id[:4])
		}
	})
	waitConverged(t, nodes)
	answers, err := nodes[2].Query(context.Background(), "echo", []byte(" hello "))
	if err != nil || len(answers) != 5 {
		t.Fatalf("%v %v", answers, err)
	}
	for _, a := range answers {
		if want := nodes[2].o.ID[:4] + " hello " + a.From[:4]; string(a.Body) != want {
			t.Errorf("%q, not %q", a.Body, want)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if answers, err := nodes[0].Query(ctx, "nothing", nil); err != nil || len(answers) != 0 {
		t.Errorf("%v %v", answers, err)
	}
	if _, err := nodes[0].Query(context.Background(), "long", make([]byte, 2000)); err == nil {
		t.Error("a query that is too long was sent")
	}
	eventually(t, "an answer in time", func() string { // the probe timeout is only 100 ms
		if d, err := nodes[0].Ping(context.Background(), nodes[4].o.ID); err != nil || d <= 0 {
			return fmt.Sprint(d, err)
		}
		return ""
	})
	if _, err := nodes[0].Ping(context.Background(), newID()); err == nil {
		t.Error("a ping to an unknown ID succeeded")
	}
	eventually(t, "an estimated round trip", func() string {
		if _, ok := nodes[0].RTT(nodes[0].o.ID, nodes[1].o.ID); !ok {
			return "none"
		}
		return ""
	})
}

// TestProtocolMismatch checks that a member refuses a server that supports only later protocol versions.
func TestProtocolMismatch(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	a := startNode(t, nw, "a", nil)
	b := startNode(t, nw, "later", nil)
	if err := b.setTags(map[string]string{tagProtocol: "7-9"}); err != nil {
		t.Fatal(err)
	}
	// Join succeeds because b only pretends. A real later version would refuse a too.
	if err := b.Join(context.Background(), []string{a.addr}); err != nil {
		t.Fatal(err)
	}
	a.waitLog("Refused a member", "later", "the protocol range is 7-9, ours is 1-1")
	waitConverged(t, []*testNode{a})
}

// TestGossipStops checks that an unexpected shutdown of serf is reported.
func TestGossipStops(t *testing.T) {
	t.Parallel()
	stopped := make(chan struct{})
	a := startNode(t, newNetwork(), "a", nil, func(o *Options) { o.OnStop = func() { close(stopped) } })
	if err := a.serf.Shutdown(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-stopped:
	case <-time.After(testTimeout):
		t.Fatal("Stopped was not called")
	}
	if !a.Health().Stopped {
		t.Error("it does not count as stopped")
	}
}

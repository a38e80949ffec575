package mesh

import (
	"net/url"
	"testing"
	"time"
)

// newTargets returns targets and a counter of their wakeups.
func newTargets(retries int) (t *targets, woken *int) {
	t, woken = new(targets), new(int)
	t.init(retries, func() { *woken++ })
	return t, woken
}

func mustURL(t *testing.T, s string) *url.URL {
	t.Helper()
	u, err := url.Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

// dueNow returns the due targets by address.
func dueNow(t *targets, now time.Time) map[string]*target {
	list, _ := t.takeDue(now)
	due := make(map[string]*target)
	for _, a := range list {
		due[a.addr] = a.entry
	}
	return due
}

func TestTargetsRetryForEver(t *testing.T) {
	t.Parallel()
	ts, _ := newTargets(0)
	ts.addConfigured(mustURL(t, "nats://somewhere"))
	now := time.Unix(1000, 0)
	longest := time.Duration(0)
	for attempt := 1; attempt <= 100; attempt++ {
		due := dueNow(ts, now)
		p := due["somewhere:6222"]
		if len(due) != 1 || p == nil {
			t.Fatalf("attempt %d: due %v", attempt, due)
		}
		if again := dueNow(ts, now); len(again) != 0 {
			t.Fatal("dialled twice at once")
		}
		if _, n := ts.markFailed(p, false, now); n != attempt {
			t.Fatalf("%d attempts counted, want %d", n, attempt)
		}
		_, next := ts.takeDue(now)
		wait := next.Sub(now)
		if wait < minBackoff || wait > maxConfiguredBackoff*6/5 {
			t.Fatalf("attempt %d: waits %v", attempt, wait)
		}
		longest = max(longest, wait)
		now = next
	}
	if longest < maxConfiguredBackoff {
		t.Errorf("waits %v at most, back-off should reach %v", longest, maxConfiguredBackoff)
	}
}

// TestTargetsFoundByName checks that an address expires when no seed resolves to it any more.
func TestTargetsFoundByName(t *testing.T) {
	t.Parallel()
	ts, _ := newTargets(1)
	now := time.Unix(1000, 0)
	found, given := mustURL(t, "nats://found:6222"), mustURL(t, "nats://given:6222")
	ts.addConfigured(given)
	look := func(want int) {
		t.Helper()
		for _, p := range dueNow(ts, now) {
			ts.markFailed(p, false, now)
		}
		if got := len(ts.all()); got != want {
			t.Errorf("%d targets, want %d", got, want)
		}
	}
	for range 100 {
		now = now.Add(discoveredExpiry / 2)
		ts.addResolved(found, now)
		ts.addResolved(given, now)
		look(2)
	}
	now = now.Add(discoveredExpiry + time.Second)
	look(1)
	ts.addResolved(found, now)
	ts.addConfigured(found) // as a reload does
	now = now.Add(2 * discoveredExpiry)
	look(2)
}

func TestTargetsOneAddressOfAServerIsEnough(t *testing.T) {
	t.Parallel()
	ts, _ := newTargets(0)
	now := time.Unix(1000, 0)
	ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
	ts.addHeard(now, "B", "192.168.0.2:6222", 0, false)
	due := dueNow(ts, now)
	if len(due) != 1 {
		t.Fatalf("due %v", due)
	}
	ts.markConnected("B")
	for _, p := range ts.all() {
		if p.state != targetConnected {
			t.Errorf("%s is %s", p.addr, p.state)
		}
	}
	ts.markDisconnected("B", now, true, false)
	now = now.Add(minBackoff)
	if due := dueNow(ts, now); len(due) != 1 {
		t.Fatalf("after the loss: due %v", due)
	}
}

func TestTargetsExpire(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		retries int
		left    bool
		fails   int
		after   time.Duration
		want    int
	}{
		{name: "lost", want: 1},
		{name: "left", left: true, want: 0},
		{name: "many attempts", fails: 20, want: 1},
		{name: "retries used up", retries: 3, fails: 4, want: 0},
		{name: "retries left", retries: 3, fails: 3, want: 1},
		{name: "long ago", after: discoveredExpiry + time.Second, want: 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ts, _ := newTargets(tt.retries)
			now := time.Unix(1000, 0)
			ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
			ts.markConnected("B")
			ts.markDisconnected("B", now, true, tt.left)
			for range tt.fails {
				now = now.Add(maxDiscoveredBackoff * 2)
				for _, p := range dueNow(ts, now) {
					ts.markFailed(p, false, now)
				}
			}
			now = now.Add(tt.after)
			ts.takeDue(now)
			if got := len(ts.all()); got != tt.want {
				t.Errorf("%d targets, want %d", got, tt.want)
			}
		})
	}
}

func TestTargetsStoppedServer(t *testing.T) {
	t.Parallel()
	ts, _ := newTargets(0)
	now := time.Unix(1000, 0)
	ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
	ts.markConnected("B")
	ts.markStopped(now, "B")
	ts.markDisconnected("B", now, true, false)
	ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
	ts.addMember(now, "B", "10.0.0.3:6222", now)
	if all := ts.all(); len(all) != 0 {
		t.Errorf("a server that has stopped is dialed: %+v", all)
	}
	ts.addHeard(now, "C", "10.0.0.2:6222", 0, false)
	if due := dueNow(ts, now); len(due) != 1 {
		t.Error("another server at its address is not dialled")
	}
	ts.markStopped(now.Add(discoveredExpiry+1), "D")
	if ts.hasStopped("B") || !ts.hasStopped("D") {
		t.Error("old goodbyes are not forgotten")
	}
}

// TestTargetsServerIsBack checks that a hanging retry restarts when gossip reports the server alive.
func TestTargetsServerIsBack(t *testing.T) {
	t.Parallel()
	for _, failures := range []int{0, 3} {
		ts, _ := newTargets(0)
		now := time.Unix(1000, 0)
		ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
		for range failures {
			ts.markFailed(dueNow(ts, now)["10.0.0.2:6222"], false, now)
			now = now.Add(maxDiscoveredBackoff * 2)
		}
		p := dueNow(ts, now)["10.0.0.2:6222"]
		stopped := 0
		ts.setCancel(p, func() { stopped++ })
		ts.addMember(now, "B", "10.0.0.2:6222", now)
		ts.addMember(now, "B", "10.0.0.2:6222", now)
		ts.setCancel(p, nil)
		ts.markFailed(p, false, now)
		// A first attempt is recent enough to keep running.
		if again := len(dueNow(ts, now)) == 1; again != (failures > 0) || stopped != min(failures, 1) {
			t.Errorf("after %d failures: stopped %d times, again %v", failures, stopped, again)
		}
	}
}

func TestTargetsNewServerAtAnAddress(t *testing.T) {
	t.Parallel()
	ts, woken := newTargets(0)
	now := time.Unix(1000, 0)
	ts.addHeard(now, "B", "10.0.0.2:6222", 0, false)
	for range 10 {
		now = now.Add(maxDiscoveredBackoff * 2)
		for _, p := range dueNow(ts, now) {
			ts.markFailed(p, false, now)
		}
	}
	before := *woken
	ts.addHeard(now, "C", "10.0.0.2:6222", 0, false)
	if *woken == before {
		t.Error("the dialer was not woken")
	}
	if due := dueNow(ts, now); len(due) != 1 {
		t.Error("a new server is not dialled at once")
	}
}

func TestTargetsSettle(t *testing.T) {
	t.Parallel()
	ts, _ := newTargets(0)
	now := time.Unix(1000, 0)
	if !ts.allTried() {
		t.Error("no targets, not settled")
	}
	ts.addConfigured(mustURL(t, "nats://a:1"))
	ts.addConfigured(mustURL(t, "nats://b:1"))
	ts.addConfigured(mustURL(t, "nats://c:1"))
	due := dueNow(ts, now)
	ts.markFailed(due["a:1"], false, now)
	ts.markSelf(due["b:1"], true, now)
	if ts.allTried() {
		t.Error("settled before c:1 was tried")
	}
	if routed := ts.identify(due["c:1"], "C"); routed {
		t.Error("C has a route")
	}
	ts.markConnected("C")
	if !ts.allTried() {
		t.Error("not settled")
	}
}

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// serveRoutez returns a fake node whose /routez serves the pages in order and then repeats the last.
func serveRoutez(t *testing.T, pages ...string) (*server, *atomic.Int32) {
	t.Helper()
	asked := &atomic.Int32{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/routez" {
			http.NotFound(w, r)
			return
		}
		i := min(int(asked.Add(1)), len(pages)) - 1
		fmt.Fprint(w, pages[i])
	}))
	t.Cleanup(s.Close)
	return &server{name: "fake", monitor: s.Listener.Addr().(*net.TCPAddr).Port}, asked
}

func TestAwaitMesh(t *testing.T) {
	t.Parallel()
	const one = `{"routes":[{"remote_id":"B"}]}`
	a, asked := serveRoutez(t, `{"routes":[]}`, `{"routes":null}`, one, `{"routes":[{"remote_id":"B"},{"remote_id":"B"}]}`)
	b, _ := serveRoutez(t, `{"routes":[{"remote_id":"A"}]}`)
	began := time.Now()
	if err := (cluster{a, b}).awaitMesh(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Expect only a few polls, because each is slow on a busy machine.
	if took := time.Since(began); asked.Load() < 5 || took < meshStableTime {
		t.Errorf("returned after %d polls in %v, before the routes were stable", asked.Load(), took)
	}
}

// Subscriptions of nats-server's system account are not counted.
func TestClientSubs(t *testing.T) {
	t.Parallel()
	var r routez
	page := `{"num_routes":3,"routes":[{"remote_id":"A","subscriptions":55,"account":"$SYS"},
		{"remote_id":"A","subscriptions":7},{"remote_id":"A","subscriptions":100000}]}`
	if err := json.Unmarshal([]byte(page), &r); err != nil {
		t.Fatal(err)
	}
	if r.clientSubs() != 100007 || r.peers() != 1 {
		t.Errorf("%d subscriptions of clients, %d peers", r.clientSubs(), r.peers())
	}
}

func TestRouteURLs(t *testing.T) {
	t.Parallel()
	got := cluster{{routes: 1}, {routes: 22}}.routeURLs()
	if got != "nats://127.0.0.1:1,nats://127.0.0.1:22" {
		t.Error(got)
	}
}

func TestFreePorts(t *testing.T) {
	t.Parallel()
	ports, err := freePorts(50)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(ports)
	if len(slices.Compact(ports)) != 50 {
		t.Errorf("some ports came twice: %v", ports)
	}
}

func TestLoadgenPorts(t *testing.T) {
	b := testBench(t)
	t.Parallel()
	for _, ports := range []string{"", ",", "1,", "1,,2", "1,x", "1,70000", "0", strings.Repeat("1,", 16) + "1"} {
		err := exec.CommandContext(t.Context(), b.loadgen, "flood", "--port", ports).Run()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != exitUsage {
			t.Errorf("--port %q: %v", ports, err)
		}
	}
}

// The verification of the announce row must detect every delivery fault.
func TestHolder(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ fault, want string }{
		{"", ""}, {"double", "duplicate"}, {"change", "corrupt"}, {"lose", "lost"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			t.Parallel()
			b := &fakeBroker{fault: c.fault}
			first, second := b.listen(t), b.listen(t)
			h, err := hold(first, 1000)
			if err != nil {
				t.Fatal(err)
			}
			defer h.close()
			if c.want == "lost" {
				h.timeout = 2 * time.Second // only this case waits for the timeout
			}
			err = h.verify(t.Context(), second)
			var bad *faultError
			switch {
			case c.want == "" && err != nil:
				t.Fatal(err)
			case c.want != "" && (!errors.As(err, &bad) || bad.kind != c.want):
				t.Fatalf("got %v, want %s", err, c.want)
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			if got := b.ports[second.port]; got.subs != 0 || c.want == "" && got.pubs != 1000 {
				t.Errorf("at the second server: %+v", *got)
			}
		})
	}
}

// Cluster rows are not part of the headline, which covers single servers. Only the relay and announce rows
// have targets.
func TestMeshRows(t *testing.T) {
	t.Parallel()
	seen := 0
	for _, s := range scenarios {
		if s.nodes == 0 {
			continue
		}
		seen++
		if s.headline() {
			t.Errorf("%s counts in the headline", s.name)
		}
		hasTarget := strings.HasPrefix(s.name, "relay, ") || s.kind == announce
		for _, f := range s.metrics() {
			if !hasTarget && f.target != (target{}) {
				t.Errorf("%s has a target for %s", s.name, f.key)
			}
		}
	}
	if seen != 6 {
		t.Errorf("%d rows over several nodes", seen)
	}
}

// announced returns an announce row in which shoal took ratio times as long as nats-server.
func announced(ratio float64) *rowResult {
	for _, s := range scenarios {
		if s.kind == announce {
			nats := sample{Delivered: 100_000, Seconds: 0.2, CPU: 3e8, CPUTicks: 3e8, PeakRSS: 1 << 18}
			shoal := nats
			shoal.Seconds *= ratio
			r := &rowResult{scenario: s}
			r.add([]sample{iShoal: shoal, iNats: nats})
			return r
		}
	}
	panic("no such row")
}

func TestAnnounceReport(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		ratio float64
		exit  int
		shows string
	}{{1.25, exitOK, "1.25x"}, {1.6, exitMissed, "MISS"}} {
		r := report{rows: []*rowResult{announced(c.ratio)}, versions: map[string]string{}}
		if got, _ := r.verdict(); got != c.exit {
			t.Errorf("%vx: exit %d", c.ratio, got)
		}
		var text, js strings.Builder
		if err := r.write(&text); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(text.String(), c.shows) || strings.Contains(text.String(), "headline") {
			t.Errorf("%vx: %s", c.ratio, text.String())
		}
		if err := r.rows[0].writeJSON(&js); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(js.String(), `"ms":{`) {
			t.Errorf("%vx: %s", c.ratio, js.String())
		}
	}
}

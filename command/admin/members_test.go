package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/node/monitor"
)

func TestAge(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-time.Second: "-", 1500 * time.Millisecond: "1s", 61 * time.Second: "1m01s", time.Hour: "1h00m", 49*time.Hour + time.Minute: "2d01h",
	} {
		if got := age(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
}

// TestSinceIsTheStartOfAMember checks that SINCE shows a live member's uptime, not the time since its
// discovery.
func TestSinceIsTheStartOfAMember(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		liveness string
		boot     time.Time
		want     string
	}{
		{"alive", now.Add(-3 * time.Hour), "3h00m"},
		{"alive", time.Time{}, "5s"}, // a nats-server
		{"failed", now.Add(-3 * time.Hour), "5s"},
	} {
		var out strings.Builder
		list := memberList{Members: []memberRow{{Member: monitor.Member{Name: "a", Liveness: tt.liveness, Boot: tt.boot, Since: now.Add(-5 * time.Second)}}}}
		if err := showMembers(&out, &list, false, false, now); err != nil {
			t.Fatal(err)
		}
		if row := strings.Fields(strings.Split(out.String(), "\n")[1]); row[len(row)-1] != tt.want {
			t.Errorf("%s, started %v: got %q, want %s", tt.liveness, tt.boot, row, tt.want)
		}
	}
}

// TestServersWithSameName checks that addresses distinguish three containers with the same host name.
func TestServersWithSameName(t *testing.T) {
	var list memberList
	for _, id := range []string{"1", "2", "3"} {
		list.Members = append(list.Members, memberRow{Member: monitor.Member{ID: id, Name: "nats:4222", Route: "10.0.0." + id + ":6222"}, Missing: id != "1"})
	}
	if err := list.healthError(); err == nil || err.Error() != "2 servers are missing: nats:4222 (10.0.0.2:6222), nats:4222 (10.0.0.3:6222)" {
		t.Errorf("got %v", err)
	}
}

// TestSplitIsAnError checks the error for two live servers that cannot reach each other.
func TestSplitIsAnError(t *testing.T) {
	list := memberList{Members: []memberRow{{Member: monitor.Member{Name: "a"}}, {Member: monitor.Member{Name: "b"}}}}
	if err := list.healthError(); err != nil {
		t.Errorf("all is well: %v", err)
	}
	list.Degraded = []monitor.Pair{{From: "a", To: "b"}, {From: "b", To: "a"}}
	if err := list.healthError(); err == nil || err.Error() != "the cluster is split: a does not reach b" {
		t.Errorf("got %v", err)
	}
}

// TestNamesWithADomain checks that the long shared domain of cloud machines is omitted.
func TestNamesWithADomain(t *testing.T) {
	const domain = ".eu-central-1.compute.internal:4222"
	list := memberList{ServerName: "ip-10-0-0-1" + domain, Degraded: []monitor.Pair{{From: "ip-10-0-0-1" + domain, To: "ip-10-0-0-2" + domain}},
		Drift: []driftRow{{Values: map[string][]string{"1": {"ip-10-0-0-1" + domain}}}}}
	for _, name := range []string{"ip-10-0-0-1", "ip-10-0-0-2"} {
		list.Members = append(list.Members, memberRow{Member: monitor.Member{Name: name + domain, Route: "10.0.0.1:6222"}})
	}
	list.trimDomain()
	var out strings.Builder
	if err := showMembers(&out, &list, false, false, time.Now()); err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(out.String(), list.healthError(), list.Drift); strings.Contains(text, "internal") || !strings.Contains(text, "ip-10-0-0-2 ") {
		t.Errorf("got\n%s", text)
	}
	for _, tt := range []struct{ names, want string }{
		{"a.b.c a.d.c", ".c"}, {"a.b.c x.b.c", ".b.c"}, {"a.b a.b", ".b"}, {"a.b .b", ""}, {"a.b a", ""}, {"10.0.0.1:1 10.1.0.1:1", ""}, {"a.b", ""},
	} {
		if got := commonDomain(strings.Fields(tt.names)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.names, got, tt.want)
		}
	}
}

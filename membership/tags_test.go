package membership

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

func TestTagSizeMatchesSerf(t *testing.T) {
	for _, n := range []int{0, 1, 31, 32, 100, 255, 256, 480} {
		for k := range 20 {
			tags := map[string]string{"n": strings.Repeat("x", n)}
			for i := range k {
				tags[strings.Repeat("k", i+2)] = ""
			}
			got := tagSize(tags)
			// serf does not expose the size. It only rejects tags of more than 512 bytes.
			tags["n"] += strings.Repeat("x", max(0, memberlist.MetaMaxSize-got))
			if size := tagSize(tags); size < memberlist.MetaMaxSize || !serfAccepts(t, tags) && size <= memberlist.MetaMaxSize {
				t.Errorf("%d bytes and %d tags: counted %d", n, k, size)
			}
		}
	}
}

// serfAccepts reports whether serf accepts tags.
func serfAccepts(t *testing.T, tags map[string]string) bool {
	t.Helper()
	c := serf.DefaultConfig()
	c.NodeName, c.Tags, c.ProtocolVersion = "x", tags, 5
	c.MemberlistConfig.Transport = new(memberlist.MockNetwork).NewTransport("x")
	c.LogOutput, c.MemberlistConfig.LogOutput = discard{}, discard{}
	s, err := serf.Create(c)
	if err != nil {
		return false
	}
	if err := s.Shutdown(); err != nil {
		t.Error(err)
	}
	return true
}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }

func TestTags(t *testing.T) {
	at := netip.MustParseAddrPort("10.1.2.3:6222")
	good := map[string]string{"n": "a", "c": "x", "p": "1-1", "s": "a"}
	with := func(kv ...string) map[string]string {
		tags := make(map[string]string)
		for k, v := range good {
			tags[k] = v
		}
		for i := 0; i < len(kv); i += 2 {
			tags[kv[i]] = kv[i+1]
		}
		return tags
	}
	for _, tt := range []struct {
		tags map[string]string
		err  string // substring of the error; empty for success
		want Member
	}{
		{good, "", Member{Name: "a", Cluster: "x", ClusterConfigured: true, State: Active}},
		{with("c", "~x", "s", "d"), "", Member{Name: "a", Cluster: "x", State: Draining}},
		{with("r", ":6222", "u", "example.org:4222"), "", Member{Name: "a", Cluster: "x", ClusterConfigured: true, State: Active, Route: "10.1.2.3:6222", Client: "example.org:4222"}},
		{with("r", "[::1]:6222", "k", "zz"), "", Member{Name: "a", Cluster: "x", ClusterConfigured: true, State: Active, Route: "[::1]:6222", ring: 1295}},
		{with("rd", "x", "ϕϕ", "future"), "", Member{Name: "a", Cluster: "x", ClusterConfigured: true, State: Active, Tags: map[string]string{"rd": "x", "ϕϕ": "future"}}},
		{with("b", "zz"), "", Member{Name: "a", Cluster: "x", ClusterConfigured: true, State: Active, Boot: time.UnixMilli(1295)}},
		{with("g", "1"), "", Member{Name: "a", GeneratedName: true, Cluster: "x", ClusterConfigured: true, State: Active}},
		{with("n", "", "u", "10.1.2.3:4222"), "", Member{Name: "10.1.2.3:4222", GeneratedName: true, Cluster: "x", ClusterConfigured: true, State: Active, Client: "10.1.2.3:4222"}},
		{with("s", ""), "state", Member{}},
		{with("s", "q"), "state", Member{}},
		{with("s", "al"), "state", Member{}},
		{with("p", ""), "protocol", Member{}},
		{with("p", "2-1"), "protocol", Member{}},
		{with("p", "0-1"), "protocol", Member{}},
		{with("r", "6222"), "route", Member{}},
		{with("r", ":0"), "route", Member{}},
		{with("u", "a b:1"), "client", Member{}},
		{with("m", "x:99999"), "monitor", Member{}},
		{with("b", "-5"), "boot", Member{}},
		{with("b", "!"), "boot", Member{}},
		{with("k", "-1"), "key generation", Member{}},
		{with("n", "\x1b[31m"), "server name", Member{}},
		{with("n", strings.Repeat("x", 65)), "server name", Member{}},
		{with("zz", "\xff"), "printed", Member{}},
		{map[string]string{"role": "web"}, "state", Member{}},
	} {
		var m Member
		err := decodeTags(tt.tags, at, &m)
		if tt.err != "" {
			if err == nil || !strings.Contains(err.Error(), tt.err) {
				t.Errorf("%v: %v, want an error with %q", tt.tags, err, tt.err)
			}
			continue
		}
		if err != nil || !m.equivalent(&tt.want) {
			t.Errorf("%v: %+v %v", tt.tags, m, err)
		}
	}
}

func TestTagSizeErrorNamesLongestTag(t *testing.T) {
	o := Options{
		ID: newID(), Name: strings.Repeat("n", 64), Version: strings.Repeat("v", 24), Advertise: netip.MustParseAddrPort("1.2.3.4:5"),
		Cluster: func() (string, bool) { return strings.Repeat("c", 64), true },
		Route:   strings.Repeat("r", 60) + ":1", Client: strings.Repeat("u", 66) + ":1", Monitor: strings.Repeat("m", 60) + ":1",
	}
	if _, err := o.tags(time.Now()); err != nil {
		t.Errorf("these are just short enough: %v", err)
	}
	err := checkTags(map[string]string{"aa": strings.Repeat("x", 250), "bb": strings.Repeat("y", 200)}, maxInitialTagsSize)
	if err == nil || !strings.Contains(err.Error(), `"aa"`) {
		t.Error(err)
	}
	o.Name = strings.Repeat("n", 65)
	if _, err := o.tags(time.Now()); err == nil || !strings.Contains(err.Error(), "server name") {
		t.Error(err)
	}
}

func FuzzDecodeTags(f *testing.F) {
	f.Add("n", "a", "s", "a", "p", "1-1", "r", ":1")
	f.Add("b", "zz", "k", "1", "c", "~", "u", "[::1]:1")
	at := netip.MustParseAddrPort("10.1.2.3:6222")
	f.Fuzz(func(t *testing.T, k1, v1, k2, v2, k3, v3, k4, v4 string) {
		tags := map[string]string{k1: v1, k2: v2, k3: v3, k4: v4}
		var m Member
		if decodeTags(tags, at, &m) != nil {
			return
		}
		for _, s := range []string{m.Name, m.Cluster, m.Version, m.Route, m.Client, m.Monitor} {
			if !printable(s) {
				t.Errorf("%q", s)
			}
		}
		for _, addr := range []string{m.Route, m.Client, m.Monitor} {
			if _, _, err := net.SplitHostPort(addr); addr != "" && err != nil {
				t.Errorf("%q: %v", addr, err)
			}
		}
		if m.State > Draining || m.ring < 0 || tagSize(tags) <= 0 {
			t.Errorf("%+v", m)
		}
	})
}

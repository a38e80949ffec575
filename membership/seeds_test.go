package membership

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestSeeds(t *testing.T) {
	for text, want := range map[string]seed{
		"a":                    {host: "a", port: 6222},
		"a.b.c:7":              {host: "a.b.c", port: 7},
		"1.2.3.4":              {host: "1.2.3.4", port: 6222},
		"::1":                  {host: "::1", port: 6222},
		"[::1]:9":              {host: "::1", port: 9},
		"nats://a:1":           {host: "a", port: 1},
		"nats://a":             {host: "a", port: 6222},
		"nats://u:p@a:1":       {host: "a", port: 1},
		"nats://[fe80::1]:1/":  {host: "fe80::1", port: 1},
		"srv://_shoal._tcp.ex": {host: "_shoal._tcp.ex", port: 6222, srv: true},
	} {
		want.text = text
		if got, err := parseSeed(text); err != nil || got != want {
			t.Errorf("%q: %+v %v", text, got, err)
		}
	}
	for _, text := range []string{"", ":1", "a:b", "a:0", "a:99999", "http://a", "nats://", "a/b", "nats://a/b", "a b", "u@a"} {
		if got, err := parseSeed(text); err == nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

// fakeResolver resolves names from tables that a test can change.
type fakeResolver struct {
	hosts   map[string][]netip.Addr
	targets []*net.SRV
}

func (n *fakeResolver) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if list, ok := n.hosts[host]; ok {
		return list, nil
	}
	return nil, errors.New("no such host")
}

func (n *fakeResolver) LookupSRV(_ context.Context, _, _, name string) (string, []*net.SRV, error) {
	if name != "_shoal._tcp.example.org" {
		return "", nil, errors.New("no such host")
	}
	return name, n.targets, nil
}

func TestSeedsAreResolvedEveryTime(t *testing.T) {
	r := &fakeResolver{hosts: map[string][]netip.Addr{"a": {netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}, "b.": nil}}
	s := &seeds{resolver: r, hints: make(map[string]time.Time)}
	for _, text := range []string{"a:7", "a:7", "b", "srv://_shoal._tcp.example.org", "10.0.0.9"} {
		if err := s.add(text); err != nil {
			t.Fatal(err)
		}
	}
	now := time.Now()
	s.addHint("10.0.0.8:1", now.Add(time.Minute))
	check := func(now time.Time, bad int, want ...string) {
		t.Helper()
		list, errs := s.addresses(context.Background(), now)
		if len(errs) != bad || !slices.Equal(list, want) {
			t.Errorf("%v %v", list, errs)
		}
	}
	check(now, 2, "10.0.0.1:7", "10.0.0.8:1", "10.0.0.9:6222", "[fd00::1]:7")
	r.hosts["b"] = []netip.Addr{netip.MustParseAddr("10.0.0.2")}
	r.hosts["c.example.org"] = r.hosts["b"]
	r.targets = []*net.SRV{{Target: "c.example.org.", Port: 5}, {Target: "gone.", Port: 5}}
	r.hosts["a"] = nil
	check(now.Add(time.Hour), 1, "10.0.0.2:5", "10.0.0.2:6222", "10.0.0.9:6222")
}

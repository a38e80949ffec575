package throttle

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestNewcomers compares newcomers with a plain list of them.
func TestNewcomers(t *testing.T) {
	addresses := []netip.Addr{
		netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1"), {},
	}
	type connection struct {
		addr netip.Addr
		*Ticket
		ended bool
	}
	rapid.Check(t, func(t *rapid.T) {
		n := Lobby{Max: rapid.IntRange(0, 8).Draw(t, "max")}
		var in []*connection // the oldest first
		most := func() int {
			count := make(map[netip.Addr]int)
			for _, c := range in {
				count[c.addr]++
			}
			most := 0
			for i, c := range in {
				if count[c.addr] > count[in[most].addr] {
					most = i
				}
			}
			return most
		}
		t.Repeat(map[string]func(*rapid.T){
			"enter": func(t *rapid.T) {
				c := &connection{addr: rapid.SampledFrom(addresses).Draw(t, "address")}
				in = append(in, c)
				c.Ticket = n.Enter(c.addr, func() {
					if c.ended {
						t.Error("ended twice")
					}
					c.ended = true
				})
				if len(in) > n.Max {
					i := most()
					if !in[i].ended {
						t.Errorf("number %d does not give way", i)
					}
					if in[i].Leave() {
						t.Error("who gave way is still there")
					}
					in = slices.Delete(in, i, i+1)
				}
			},
			"leave": func(t *rapid.T) {
				if len(in) == 0 {
					t.Skip("nobody is there")
				}
				i := rapid.IntRange(0, len(in)-1).Draw(t, "who")
				if !in[i].Leave() || in[i].Leave() {
					t.Error("does not leave exactly once")
				}
				in = slices.Delete(in, i, i+1)
			},
			"": func(t *rapid.T) {
				if slices.ContainsFunc(in, func(c *connection) bool { return c.ended }) {
					t.Error("too many give way")
				}
				if n.count != len(in) || len(n.sources) != len(n.crowded) || len(in) == 0 && len(n.sources) > 0 {
					t.Errorf("%d are counted of %d addresses, want %d", n.count, len(n.sources), len(in))
				}
			},
		})
	})
}

// TestNewcomersOfOneNetwork has addresses of one IPv6 network count as one.
func TestNewcomersOfOneNetwork(t *testing.T) {
	n := Lobby{Max: 2}
	var ended []string
	for _, addr := range strings.Fields("192.0.2.1 2001:db8::1 2001:db8::2") {
		n.Enter(netip.MustParseAddr(addr), func() { ended = append(ended, addr) })
	}
	if !slices.Equal(ended, []string{"2001:db8::1"}) {
		t.Errorf("%v had to give way", ended)
	}
}

func BenchmarkNewcomers(b *testing.B) {
	n := Lobby{Max: 1 << 16}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		n.Enter(netip.AddrFrom4([4]byte{10, 0, byte(i >> 12), byte(i)}), func() {})
	}
}

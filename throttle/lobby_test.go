package throttle

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestLobby compares a lobby with a plain list.
func TestLobby(t *testing.T) {
	addresses := []netip.Addr{
		netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1"), {},
	}
	type connection struct {
		addr netip.Addr
		*Ticket
		ended bool
	}
	rapid.Check(t, func(t *rapid.T) {
		l := Lobby{Max: rapid.IntRange(0, 8).Draw(t, "max")}
		var in []*connection // the oldest first
		victim := func() int {
			count := make(map[netip.Addr]int)
			for _, c := range in {
				count[c.addr]++
			}
			victim := 0
			for i, c := range in {
				if count[c.addr] > count[in[victim].addr] {
					victim = i
				}
			}
			return victim
		}
		t.Repeat(map[string]func(*rapid.T){
			"enter": func(t *rapid.T) {
				c := &connection{addr: rapid.SampledFrom(addresses).Draw(t, "address")}
				in = append(in, c)
				c.Ticket = l.Enter(c.addr, func() {
					if c.ended {
						t.Error("ended twice")
					}
					c.ended = true
				})
				if len(in) > l.Max {
					i := victim()
					if !in[i].ended {
						t.Errorf("number %d was not evicted", i)
					}
					if in[i].Leave() {
						t.Error("an evicted ticket is still in the lobby")
					}
					in = slices.Delete(in, i, i+1)
				}
			},
			"leave": func(t *rapid.T) {
				if len(in) == 0 {
					t.Skip("the lobby is empty")
				}
				i := rapid.IntRange(0, len(in)-1).Draw(t, "ticket")
				if !in[i].Leave() || in[i].Leave() {
					t.Error("does not leave exactly once")
				}
				in = slices.Delete(in, i, i+1)
			},
			"": func(t *rapid.T) {
				if slices.ContainsFunc(in, func(c *connection) bool { return c.ended }) {
					t.Error("too many tickets were evicted")
				}
				if l.count != len(in) || len(l.sources) != len(l.bySize) || len(in) == 0 && len(l.sources) > 0 {
					t.Errorf("%d are counted of %d addresses, want %d", l.count, len(l.sources), len(in))
				}
			},
		})
	})
}

// TestLobbyGroupsIPv6 checks that the addresses of one IPv6 network count as one source.
func TestLobbyGroupsIPv6(t *testing.T) {
	l := Lobby{Max: 2}
	var ended []string
	for _, addr := range strings.Fields("192.0.2.1 2001:db8::1 2001:db8::2") {
		l.Enter(netip.MustParseAddr(addr), func() { ended = append(ended, addr) })
	}
	if !slices.Equal(ended, []string{"2001:db8::1"}) {
		t.Errorf("evicted %v", ended)
	}
}

func BenchmarkLobby(b *testing.B) {
	l := Lobby{Max: 1 << 16}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		l.Enter(netip.AddrFrom4([4]byte{10, 0, byte(i >> 12), byte(i)}), func() {})
	}
}

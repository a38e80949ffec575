package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/clients"
	"shoal/node/handover"
)

func twoServers() servers {
	return servers{
		{id: "a", status: status{Clients: 1000, Movable: 1000}},
		{id: "b", status: status{Free: 1000, HashSlots: 3}, urls: []string{"b:4222"}},
	}
}

func TestOrderOfClients(t *testing.T) {
	now := time.Now()
	var list []clients.Resident
	for id, change := range []func(*clients.Resident){
		0:  func(c *clients.Resident) { c.AcceptsInfo = false },
		1:  func(c *clients.Resident) { c.LastActivity = now },
		2:  func(*clients.Resident) {},
		3:  func(c *clients.Resident) { c.Lang = "nats.js" },
		4:  func(*clients.Resident) {},
		5:  func(c *clients.Resident) { c.Lang = "" },
		6:  func(c *clients.Resident) { c.Indirect = true },
		7:  func(c *clients.Resident) { c.Pending = 1 },
		8:  func(c *clients.Resident) { c.Start = now },
		9:  func(c *clients.Resident) { c.Name = "billing no-balance" },
		10: func(c *clients.Resident) { c.Name = "shoal stream import" },
		11: func(c *clients.Resident) { c.WebSocket = true }, // the target has no such port
	} {
		c := clients.Resident{ID: uint64(id), Traits: clients.Traits{Lang: "go"}, AcceptsInfo: true}
		if change(&c); rankOf(&c, now) != immovable {
			list = append(list, c)
		}
	}
	ch := chooser{intN: rand.IntN}
	for _, want := range [][]uint64{{2, 4}, {3}, {1}, {0}, nil} {
		moves, ok := ch.choose(slices.Clone(list), twoServers(), 10, now)
		var got []uint64
		for _, m := range moves {
			got = append(got, m.id)
		}
		if !slices.Equal(got, want) || ok != (want != nil) {
			t.Fatalf("got %v, %v, want %v", got, ok, want)
		}
		list = slices.DeleteFunc(list, func(c clients.Resident) bool { return slices.Contains(got, c.ID) })
	}
}

// The target can compute ten hashes a second, and caches the results.
func TestHashesLimitThePace(t *testing.T) {
	for users, want := range map[int]int{1: 200, 1000: 50} {
		var list []clients.Resident
		for i := range 300 {
			list = append(list, clients.Resident{Traits: clients.Traits{Lang: "go", User: fmt.Sprint(i % users)}, HashTime: 300 * time.Millisecond})
		}
		ch, got := chooser{intN: rand.IntN}, 0
		for range 10 {
			moves, _ := ch.choose(list[got:], twoServers(), 20, time.Now())
			got += len(moves)
		}
		if got != want {
			t.Errorf("%d users: %d moves in ten rounds, want %d", users, got, want)
		}
	}
}

func TestPlan(t *testing.T) {
	for want, change := range map[string]func(servers){
		"485 Moving about 485 clients, a few each second":                            func(servers) {},
		"7 Moving about 7 clients, a few each second":                                func(s servers) { s[1].Free = 7 },
		"1 Moving 1 client, a few each second":                                       func(s servers) { s[0].Movable = 1 },
		"0 The clients are spread unevenly, but none of the excess can be moved now": func(s servers) { s[0].Movable = 0 },
		"0 Nothing to move: fewer than two servers take part":                        func(s servers) { s[0].Excluded = tooOld },
		"990 Nothing to move: the clients are spread as evenly as they can be":       func(s servers) { s[1].Clients = 990 },
	} {
		all := twoServers()
		change(all)
		if p := planFor(all); fmt.Sprintf("%d %s", p.Servers[1].After, p) != want {
			t.Errorf("got %v: %s, want %s", p.Servers, p, want)
		}
	}
}

// Each case shows a member in some state, and then as active again.
func TestChangesOfMembers(t *testing.T) {
	active := []membership.Member{{ID: "b", State: membership.Active}}
	for _, c := range []struct {
		name          string
		member        membership.Member
		pauses, opens bool
	}{
		{"unchanged", active[0], false, false},
		{"new", membership.Member{ID: "c", State: membership.Active}, false, true},
		{"upgraded in place", membership.Member{ID: "b", State: membership.Joining}, true, false},
		{"suspected", membership.Member{ID: "b", State: membership.Active, Liveness: membership.Suspect}, true, false},
		{"failed", membership.Member{ID: "b", State: membership.Active, Liveness: membership.Failed}, false, true},
		{"drained", membership.Member{ID: "b", State: membership.Draining}, true, true},
	} {
		var old, next Balancer
		old.Restore(State{})
		now := time.Now()
		old.memory.observe(active, now.Add(-window-time.Second))
		old.memory.observe(active, now)
		var state State
		must(t, handover.Unmarshal(handover.Marshal(old.State()), &state))
		next.Restore(state)
		next.memory.observe(nil, now) // gossip starts anew
		next.memory.observe([]membership.Member{c.member}, now)
		open, _ := next.memory.observe(active, now)
		if err := checkMembers([]membership.Member{c.member}); open != c.opens || (err != nil) != c.pauses {
			t.Errorf("%s: open is %v, and the pause is %v", c.name, open, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	script := clients.Traits{IP: "10.0.0.1", Lang: "nats.js"}
	refuse := []key{addressKey(script.IP, false)}
	for _, c := range []struct {
		name    string
		then    func(*gate)
		refused bool
	}{
		{"announced", func(*gate) {}, true},
		{"withdrawn", func(g *gate) { g.update(&notice{}, time.Now()) }, false},
		{"expired", func(g *gate) { g.senders[""].announced = time.Now().Add(-refusalTime) }, false},
		{"used up", func(g *gate) { g.AdmitAddress(script.IP, false); g.update(&notice{Refuse: refuse}, time.Now()) }, false},
		{"new clients come from there", func(g *gate) { g.AdmitClient(1, script) }, false},
		{"also over WebSocket", func(g *gate) { g.AdmitClient(1, clients.Traits{IP: script.IP, WebSocket: true}) }, false},
	} {
		g := &gate{senders: map[string]*expectation{}, fresh: map[key]time.Time{}}
		g.update(&notice{Refuse: refuse, First: true}, time.Now().Add(time.Minute))
		if c.then(g); !g.AdmitAddress("10.0.0.2", false) || g.AdmitAddress(script.IP, false) == c.refused {
			t.Errorf("%s: want refused to be %v", c.name, c.refused)
		}
	}
}

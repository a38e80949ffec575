package balance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// simulation runs the rule on plain counts. Gossip is two seconds old, and all servers act at once.
type simulation struct {
	rand   *rand.Rand
	now    time.Time
	counts []int
	gossip [3][]int // the newest first
	paces  []pace
	strays float64 // the share of clients that go to any other server
	moves  int
}

func newSimulation(seed uint64, nodes, each int) *simulation {
	s := &simulation{rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1, 0), counts: slices.Repeat([]int{each}, nodes), paces: make([]pace, nodes)}
	s.gossip[0] = make([]int, nodes)
	return s
}

func loadsOf(counts ...int) loads {
	all := make(loads, len(counts))
	for i, n := range counts {
		all[i] = load{n, math.MaxInt}
	}
	return all
}

func (s *simulation) other(i int) int { return (i + 1 + s.rand.IntN(len(s.counts)-1)) % len(s.counts) }

func (s *simulation) restart(i int) {
	for ; s.counts[i] > 0; s.counts[i]-- {
		s.counts[s.other(i)]++
	}
}

func (s *simulation) second() {
	s.now = s.now.Add(time.Second)
	s.gossip = [3][]int{slices.Clone(s.gossip[0]), s.gossip[0], s.gossip[1]}
	rough, exact := loadsOf(s.gossip[2]...), loadsOf(s.counts...)
	for i, own := range exact {
		s.gossip[0][i] = roughCount(s.gossip[0][i], own.clients)
		if !s.paces[i].isDue(s.now, rough.isSkewed(own.clients)) {
			continue
		}
		var lacks []int
		mean := exact.mean()
		for _, l := range exact {
			lacks = append(lacks, l.lack(mean))
		}
		for range s.paces[i].quota(own.clients, exact) {
			to := draw(lacks, s.rand.IntN)
			if s.rand.Float64() < s.strays {
				to = s.other(i)
			}
			s.counts[i]--
			s.counts[to]++
			s.moves++
		}
	}
}

func TestSimulatedRestarts(t *testing.T) {
	const each = 2000
	for _, nodes := range []int{2, 3, 10, 50} {
		for _, c := range []struct {
			name           string
			restarts       int
			strays, factor float64
		}{
			{"rolling restart", nodes, 0, 1},
			{"rolling restart with strays", nodes, 0.3, 1.2},
			{"one empty server", 1, 0, 1},
		} {
			t.Run(fmt.Sprint(nodes, " nodes, ", c.name), func(t *testing.T) {
				s := newSimulation(1, nodes, each)
				s.strays = c.strays
				for i := range c.restarts {
					s.restart(i)
				}
				least, took := 0, 0
				for _, n := range s.counts {
					least += max(0, n-each)
				}
				for i := range 300 {
					if s.second(); i < 10 && s.moves > 0 {
						t.Fatalf("clients move after %d s", i)
					}
					if slices.Min(s.counts) < each*0.9 || slices.Max(s.counts) > each*1.1 {
						took = i + 1
					}
				}
				t.Logf("within 10 %% after %d s, with %.2f times the least moves", took, float64(s.moves)/float64(least))
				if took > 180 || float64(s.moves) > c.factor*float64(least) || slices.ContainsFunc(s.paces, func(p pace) bool { return p.shedding }) {
					t.Errorf("too slow, too many moves or no end: %v", s.counts)
				}
			})
		}
	}
}

func TestSimulatedHourAtRest(t *testing.T) {
	const each = 2000
	for _, nodes := range []int{3, 10, 50} {
		s := newSimulation(1, nodes, each)
		at := make([]int, nodes*each) // the server of each client
		for i := range at {
			at[i] = i % nodes
		}
		for range 3600 {
			for range len(at) / 500 {
				server := &at[s.rand.IntN(len(at))]
				s.counts[*server]--
				*server = s.rand.IntN(nodes)
				s.counts[*server]++
			}
			s.second()
		}
		if s.moves > 0 {
			t.Errorf("%d nodes have moved %d clients", nodes, s.moves)
		}
	}
}

func TestQuota(t *testing.T) {
	for _, c := range []struct {
		name     string
		all      loads
		shedding bool
		want     int
	}{
		{"10 % above", loadsOf(1100, 900), false, 0},
		{"more than 10 % above", loadsOf(1101, 899), false, 2},
		{"20 clients above", loadsOf(40, 0), false, 0},
		{"21 clients above", loadsOf(42, 0), false, 1},
		{"goes on above 3 %", loadsOf(1031, 969), true, 1},
		{"stops at 3 %", loadsOf(1030, 970), true, 0},
		{"an odd client stays", loadsOf(2, 1), true, 0},
		{"the limit", loadsOf(60000, 0), false, 200},
		{"the other is full", loads{{1000, 0}, {10, 0}}, true, 0},
		{"alone", loadsOf(1000), true, 0},
	} {
		p := pace{shedding: c.shedding}
		if got := p.quota(c.all[0].clients, c.all); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

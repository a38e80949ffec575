package group

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/cryptotest"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/disk"
)

var (
	histories = flag.Uint64("histories", 18, "number of simulated histories")
	firstSeed = flag.Uint64("seed", 1, "seed of the first simulated history")
)

// faultSeeds lists a history for each fault that the simulation has found. They always run. Planted
// faults were put into the code on purpose. A change in the use of random numbers changes the histories.
var faultSeeds = map[string]uint64{
	"planted: a vote alone is not written":                 19,
	"planted: the commit of new members is not written":    1,
	"planted: a snapshot has the members of a later index": 1,
	"planted: messages for a lost identity are accepted":   1,
	"planted: a learner gets a snapshot that lacks it":     1,
	"planted: a replaced entry is read from the journal":   361,
}

func TestSimulation(t *testing.T) {
	seeds := slices.Sorted(maps.Values(faultSeeds))
	for i := range *histories {
		seeds = append(seeds, *firstSeed+i)
	}
	events := map[string]int{}
	for _, seed := range seeds {
		if err := simulate(t, seed, cheat{}, events); err != nil {
			t.Fatalf("%v\nrepeat with -run 'Simulation$' -histories 1 -seed %d", err, seed)
		}
	}
	t.Logf("%d histories: %v", len(seeds), events)
	for _, event := range []string{"applied", "crashes", "full", "partitions", "restored", "replaced", "damage reported"} {
		if *histories >= 100 && events[event] == 0 {
			t.Errorf("no history has the event %q", event)
		}
	}
}

func TestSimulationRepeats(t *testing.T) {
	first, second := map[string]int{}, map[string]int{}
	for seed := range uint64(3) {
		must(t, simulate(t, seed, cheat{}, first))
		must(t, simulate(t, seed, cheat{}, second))
	}
	if !maps.Equal(first, second) {
		t.Errorf("the same seeds gave %v and %v", first, second)
	}
}

// cheat is a mistake that the simulation must find.
type cheat struct {
	droppedSync string // see disktest.Disk.DropSyncs
	answerEarly bool   // Work.After leaves before the write
}

func TestSimulationFailsWithoutASync(t *testing.T) {
	for _, c := range []struct {
		name string
		cheat
		seed uint64 // where the search for a failing history starts
	}{
		{"no sync, 1 member", cheat{droppedSync: "writePages Sync"}, 0},
		{"no sync, 3 members", cheat{droppedSync: "writePages Sync"}, 1},
		{"no sync, 5 members", cheat{droppedSync: "writePages Sync"}, 2},
		{"answer before the sync, 3 members", cheat{answerEarly: true}, 1},
		{"answer before the sync, 5 members", cheat{answerEarly: true}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			for seed := c.seed; seed < c.seed+600; seed += 3 {
				if err := simulate(t, seed, c.cheat, map[string]int{}); err != nil {
					t.Logf("seed %d: %v", seed, err)
					must(t, simulate(t, seed, cheat{}, map[string]int{}))
					return
				}
			}
			t.Error("no history fails")
		})
	}
}

// cluster is one history of a group. An entry counts as acknowledged when any replica has applied it.
type cluster struct {
	*rand.Rand
	cheat
	events   map[string]int
	nodes    []*node
	founders []uint64
	network  []packet
	cut      [5][5]bool // by sender and receiver
	// victim is the node whose disk is damaged or lost, until its replacement is complete. A group can
	// only survive such faults one after the other.
	victim *node

	proposals [][]byte             // nil when acknowledged
	log       []state              // the state after each acknowledged entry
	leaders   map[uint64]uint64    // by term
	votes     map[[2]uint64]uint64 // by voter and term
	members   map[uint64]uint64    // a hash, by index
}

type packet struct {
	from, to *node
	message  Message
}

// simulate runs the history of a seed, which also decides whether the group has 1, 3 or 5 members.
func simulate(t *testing.T, seed uint64, cheat cheat, events map[string]int) (err error) {
	size := 1 + 2*int(seed%3)
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%d members: %v", size, p)
		}
	}()
	cryptotest.SetGlobalRandom(t, seed) // for election timeouts and journal IDs
	c := &cluster{
		Rand: rand.New(rand.NewPCG(seed, 2)), cheat: cheat, events: events,
		leaders: map[uint64]uint64{}, votes: map[[2]uint64]uint64{}, members: map[uint64]uint64{},
	}
	for i := range size {
		n := &node{cluster: c, number: i}
		n.newDisk()
		c.nodes, c.founders = append(c.nodes, n), append(c.founders, n.id)
	}
	if c.IntN(4) > 0 { // The other histories have faults from the first write on.
		c.settle()
	}
	calm := size * (6 + c.IntN(30))
	for range 550*size - 250 {
		if n := c.nodes[c.IntN(size)]; c.IntN(calm) == 0 {
			c.fault(n)
		} else {
			c.step(n)
		}
	}
	c.heal()
	c.settle()
	for _, n := range c.nodes {
		n.disk.PowerCut()
		n.stop()
	}
	c.settle()
	if size == 1 {
		c.nodes[0].flipBit()
		c.nodes[0].crash()
		c.settle()
	}
	return nil
}

func require(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

func (c *cluster) step(n *node) {
	switch p := c.IntN(100); {
	case p < 40:
		c.deliverSome()
	case n.group == nil:
		if p < 50 {
			n.start()
		}
	case p < 82:
		n.work()
	case p < 92:
		n.group.Tick()
	case p < 97:
		n.propose()
	case p < 99:
		n.manage()
	case c.IntN(2) == 0:
		n.compact()
	}
}

func (c *cluster) fault(n *node) {
	switch p := c.IntN(100); {
	case p < 12:
		n.crash()
	case p < 14:
		for _, n := range c.nodes {
			n.crash()
		}
	case p < 26:
		n.disk.FailAfter(c.IntN(8))
		n.faulty = true
	case p < 29:
		n.disk.FailSync()
		n.faulty = true
	case p < 37:
		n.disk.SetCapacity(n.disk.Used() + c.Int64N(4*disk.PageSize))
	case p < 49 && n.group != nil:
		for range c.IntN(5 * ElectionTicks) {
			n.group.Tick()
		}
		c.events["clock jumps"]++
	case p < 62:
		c.partition(n)
	case p < 72 && len(c.nodes) > 1 && (c.victim == nil || c.victim == n):
		if c.victim = n; p < 68 {
			n.flipBit()
		} else {
			n.newDisk()
		}
	case p < 80:
		c.heal()
		c.settle()
	default:
		c.heal()
	}
}

// partition isolates n, splits the nodes in two, or cuts single directions.
func (c *cluster) partition(n *node) {
	kind, side := c.IntN(3), c.Uint32()
	for a := range c.nodes {
		for b := range c.nodes {
			c.cut[a][b] = []bool{a == n.number || b == n.number, side>>a&1 != side>>b&1, c.IntN(3) == 0}[kind]
		}
	}
	c.events["partitions"]++
}

func (c *cluster) heal() {
	clear(c.cut[:])
	for _, n := range c.nodes {
		n.disk.SetCapacity(-1)
	}
}

// deliverSome mostly delivers the oldest message, but also delays, reorders, doubles and loses messages.
func (c *cluster) deliverSome() {
	if len(c.network) == 0 {
		return
	}
	i := 0
	if c.IntN(5) == 0 {
		i = c.IntN(len(c.network))
	}
	p := c.network[i]
	c.network = slices.Delete(c.network, i, i+1)
	if c.IntN(20) == 0 {
		c.network = append(c.network, p)
	}
	c.deliver(p, c.IntN(25) > 0)
}

func (c *cluster) deliver(p packet, arrives bool) {
	if arrives = arrives && p.to.group != nil && !c.cut[p.from.number][p.to.number]; arrives {
		p.to.group.Step(p.message)
	}
	if p.message.GetType() == pb.MsgSnap && p.from.group != nil {
		p.from.group.SnapshotSent(p.message.GetTo(), arrives)
	}
}

// settle runs without new faults until all nodes are voters, and have applied all acknowledged entries
// and a new one.
func (c *cluster) settle() {
	acknowledged := len(c.log)
	for range 100 * ElectionTicks {
		done := len(c.log) > acknowledged && c.isComplete()
		if done && !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.state != c.log[len(c.log)-1] }) {
			return
		}
		for _, n := range c.nodes {
			if n.group == nil {
				n.start()
				continue
			}
			n.group.Tick()
			if n.manage(); len(c.log) == acknowledged {
				n.propose()
			}
		}
		if len(c.nodes) == 1 && c.nodes[0].id != c.founders[0] {
			return // The only replica has reported damage.
		}
		for range 8 {
			for _, n := range c.nodes {
				n.work()
				n.work()
			}
			for _, p := range c.network {
				c.deliver(p, true)
			}
			c.network = c.network[:0]
		}
	}
	report := fmt.Sprintf("the group does not recover; %d entries are acknowledged", len(c.log))
	for _, n := range c.nodes {
		if n.group != nil {
			report += fmt.Sprintf("\n%d entries, %+v", n.state.count, n.group.Status())
		}
	}
	panic(report)
}

// isComplete reports whether all nodes know each other, and nobody else, as voters.
func (c *cluster) isComplete() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool {
		if n.group == nil {
			return true
		}
		s := n.group.Status()
		return len(s.Voters) != len(c.nodes) || len(s.Learners) > 0 || slices.ContainsFunc(s.Voters, c.isGone)
	})
}

func (c *cluster) isGone(id uint64) bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.id == id })
}

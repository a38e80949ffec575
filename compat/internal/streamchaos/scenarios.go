package streamchaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"shoal/compat/internal/lab"
)

// Scenario is a series of faults. It ends when the last of them is repaired.
type Scenario struct {
	Name, Description string

	shape
	inject func(*run)
}

// shape describes the cluster before the first fault.
type shape struct {
	nodes, replicas int
	spares          int   // further nodes, which are not started
	isLarge         bool  // the stream has enough data for sealed files
	diskSize        int64 // gives each node a disk of its own, unless it is 0
}

// Scenarios returns all scenarios.
func Scenarios() []Scenario {
	three, five := shape{nodes: 3, replicas: 3}, shape{nodes: 5, replicas: 5}
	large, roomy := shape{nodes: 3, replicas: 3, isLarge: true}, shape{nodes: 5, replicas: 3, isLarge: true}
	disks := shape{nodes: 3, replicas: 3, diskSize: 512 << 20}
	list := []Scenario{
		{"kill-follower", "kill -9 of a follower, which then misses 80 MiB", three, (*run).fallBehind},
		{"kill-leader", "kill -9 of the leader", three, func(r *run) { r.crash(r.leader()) }},
		{"kill-all", "kill -9 of all nodes, which start again at once", three, (*run).killAll},
		{"freeze-leader", "SIGSTOP of the leader", three, func(r *run) { r.freeze(r.leader()) }},
		{"split-leader", "the leader is cut off", three, func(r *run) { r.partition(apart(r.leader())) }},
		{"split-halves", "five replicas: the leader and a follower are cut off", five, func(r *run) { r.partition(apart(r.members()[:2]...)) }},
		{"split-deaf", "the packets to the leader get lost", three, func(r *run) { r.partition(toward(r.leader())) }},
		{"split-mute", "the packets from the leader get lost", three, func(r *run) { r.partition(outOf(r.leader())) }},
		{"split-bridge3", "the leader reaches only one follower, and so keeps a majority", three, (*run).bridge},
		{"split-bridge5", "five replicas: the leader reaches only one follower", five, (*run).bridge},
	}
	for _, d := range damages {
		for _, k := range fileKinds {
			list = append(list, Scenario{d.name + "-" + k.name, "the leader is killed and starts again with " + fmt.Sprintf(d.description, k.description),
				large, func(r *run) { r.damage(d, k) }})
		}
	}
	return append(list, []Scenario{
		{"lost-disks", "each node loses its store, as soon as the one before is replicated again", large, (*run).loseDisks},
		{"power-all", "power cut of all nodes, which start again at once", disks, func(r *run) { r.cutPower(r.Nodes...); r.start(r.Nodes...) }},
		{"power-one", "power cut of a follower while the other is away; both return without the leader", disks, (*run).cutPowerOfOne},
		{"full-leader", "another program fills the leader's disk", disks, func(r *run) { r.fill(r.leader()) }},
		{"full-all", "another program fills all disks", disks, func(r *run) { r.fill(r.Nodes...) }},
		{"hang-leader", "the leader's disk hangs", disks, func(r *run) { r.hang(r.leader()) }},
		{"members-scale", "five nodes: from 3 replicas to 5, 1 and 3, and the leader is killed during each change", roomy, (*run).scaleAndKill},
		{"members-remove", "five nodes: the leader is cut off and removed from the stream, and the next leader is killed", roomy, (*run).removeAndKill},
		{"members-replace", "a follower is killed for good and removed, a new node joins, and the leader is frozen",
			shape{nodes: 3, replicas: 3, spares: 1, isLarge: true}, (*run).replaceAndFreeze},
		{"mixed", "five nodes: six random kills, freezes and partitions, each during a change of replicas or leader", roomy, (*run).mix},
	}...)
}

func (r *run) fallBehind() {
	follower := r.members()[1]
	r.kill(follower)
	r.addBulk(2 * bulkCount)
	r.sleep(r.Fault)
	r.start(follower)
}

func (r *run) killAll() {
	r.kill(r.Nodes...)
	r.start(r.Nodes...)
}

func (r *run) bridge() {
	m := r.members()
	r.partition(func(from, to *lab.Node) bool { return apart(m[0])(from, to) && from != m[1] && to != m[1] })
}

func (r *run) loseDisks() {
	for _, n := range r.members() {
		r.kill(n)
		r.step("delete the store of "+n.Name, func() error { return os.RemoveAll(r.store(n.Name)) })
		r.start(n)
		r.awaitReplicated()
	}
}

// cutPowerOfOne leaves a majority in which only the node that lost power has seen the latest messages.
func (r *run) cutPowerOfOne() {
	m := r.members()
	r.kill(m[2])
	r.sleep(loadTime)
	r.cutPower(m[1])
	r.kill(m[0])
	r.start(m[1], m[2])
	r.sleep(r.Fault)
	r.start(m[0])
}

// changeTime is about as long as a change of replicas takes.
const changeTime = time.Second

func (r *run) scaleAndKill() {
	for _, replicas := range []int{5, 1, 3} {
		leader := r.leader()
		r.scale(replicas, func() {
			r.sleep(rand.N(changeTime))
			r.kill(leader)
			r.start(leader)
		})
		r.awaitReplicated()
	}
}

func (r *run) removeAndKill() {
	old := r.leader()
	r.drop(apart(old))
	r.away = old
	r.removePeer(old)
	next := r.leader()
	r.sleep(rand.N(changeTime))
	r.kill(next)
	r.start(next)
	r.sleep(r.Fault)
	r.away = nil
	r.drop(apart())
}

func (r *run) replaceAndFreeze() {
	m := r.members()
	r.kill(m[1])
	r.start(r.Nodes[r.nodes])
	r.sleep(loadTime)
	r.removeServer(m[1])
	r.sleep(rand.N(changeTime))
	r.freeze(m[0])
}

func (r *run) mix() {
	faults := []func(*lab.Node){r.crash, r.freeze, func(n *lab.Node) { r.partition(apart(n)) }, func(n *lab.Node) { r.partition(toward(n)) }}
	r.Fault /= 3
	for range 6 {
		victim := r.members()[rand.N(2)]
		fault := func() {
			r.sleep(rand.N(changeTime))
			faults[rand.N(len(faults))](victim)
		}
		if rand.N(3) == 0 {
			r.stepDown()
			fault()
		} else {
			r.scale(3+5-r.replicas, fault)
		}
	}
}

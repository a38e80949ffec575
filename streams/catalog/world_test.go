package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/streams/api"
)

type fataler interface {
	Helper()
	Fatalf(string, ...any)
}

// world is a planner whose groups carry out each change at once.
type world struct {
	*Planner
	t   fataler
	log []Entry
}

func id(n int) NodeID { return NodeID(n) << 16 }

// newWorld has a node for each list of tags. The nodes have the names n1, n2 and so on, and 1,000 bytes each.
func newWorld(t fataler, tags ...string) *world {
	w := &world{t: t, Planner: &Planner{View: NewView(), ReplaceAfter: time.Hour, NodeStates: map[NodeID]NodeState{}, GroupStates: map[uint32]GroupState{}}}
	for _, list := range tags {
		w.add("", list)
	}
	w.run(w.Repair)
	return w
}

func (w *world) add(name, tags string) {
	n := len(w.NodeStates) + 1
	w.NodeStates[id(n)] = NodeState{Online: true, For: time.Hour}
	node := Node{ID: id(n), Name: cmp.Or(name, fmt.Sprint("n", n)), Cluster: "C", Tags: strings.Fields(tags), Limits: [2]int64{1000, 1000}}
	w.apply(w.Join(Joiner{Node: node}).Change, nil)
}

func (w *world) write(change Change) {
	w.t.Helper()
	entries, err := w.Encode(change)
	if w.log = append(w.log, entries...); err == nil {
		_, err = w.Apply(entries, uint64(len(w.log)))
	}
	if err != nil {
		w.t.Fatalf("%v", err)
	}
}

func (w *world) apply(change Change, err *api.Error) *api.Error {
	w.write(change)
	for _, g := range w.Groups {
		state, nodes := w.GroupStates[g.ID], others(g, 0)
		if !w.hasMajority(nodes) {
			state.Leader = 0
		} else if !slices.Contains(nodes, state.Leader) || !w.NodeStates[state.Leader].Online {
			state.Leader = nodes[slices.IndexFunc(nodes, func(n NodeID) bool { return w.NodeStates[n].Online })]
		}
		state.Members, state.Voters, state.EmptyFor = g.Members(), g.Voters, time.Hour
		w.GroupStates[g.ID] = state
	}
	return err
}

// run takes steps until there is none, and returns their number.
func (w *world) run(next func() *Step) int {
	w.apply(nil, nil)
	for n := range 1000 {
		step := next()
		if step == nil {
			return n
		}
		if step.Leader != 0 {
			w.GroupStates[step.Group] = GroupState{Leader: step.Leader}
		}
		w.apply(step.Change, nil)
	}
	w.t.Fatalf("the steps do not end")
	return 0
}

func config(name string, replicas int, maxBytes int64, tags ...string) *api.StreamConfig {
	c := &api.StreamConfig{Name: name, Subjects: []string{name}, Replicas: replicas, MaxBytes: maxBytes}
	if len(tags) > 0 {
		c.Placement = &api.Placement{Tags: tags}
	}
	return c
}

func (w *world) create(c *api.StreamConfig) *api.Error {
	return w.apply(w.Create("A", c, time.Unix(1, 0).UTC(), api.Unlimited()))
}

func (w *world) stream(name string) *Stream { return w.Stream(Name{"A", name}) }

// numbers returns the numbers of nodes, as in "134".
func numbers(nodes []NodeID) (s string) {
	for _, n := range slices.Sorted(slices.Values(nodes)) {
		s += fmt.Sprint(n >> 16)
	}
	return s
}

func (w *world) where(name string) string { return numbers(w.NodesOf(w.stream(name).Home)) }

func codeOf(err *api.Error) api.Code { return cmp.Or(err, new(api.Error)).Code }

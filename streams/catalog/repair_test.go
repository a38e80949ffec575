package catalog

import (
	"cmp"
	"testing"
	"time"
)

func TestRepair(t *testing.T) {
	offline := func(d time.Duration, nodes ...int) func(*world) {
		return func(w *world) {
			for _, n := range nodes {
				w.NodeStates[id(n)] = NodeState{For: d}
			}
		}
	}
	for name, test := range map[string]struct {
		fault          func(*world)
		stream, voters string
		warnings       int
	}{
		"briefly offline":       {offline(time.Minute, 1), "123", "12345", 0},
		"gone":                  {offline(time.Hour, 1), "236", "23456", 0},
		"no spare in the zone":  {offline(time.Hour, 1, 6), "123", "2345", 1},
		"majority gone":         {offline(time.Hour, 1, 2), "123", "3456", 1},
		"catalog shrinks":       {offline(time.Hour, 4, 5, 6), "123", "123", 0},
		"lost disk":             {func(w *world) { offline(0, 3)(w); w.add("n3", "ssd az:c") }, "127", "12457", 0},
		"same name, both alive": {func(w *world) { w.add("n3", "ssd az:c") }, "123", "12345", 0},
		"spare is too small":    {func(w *world) { offline(time.Hour, 1)(w); w.GroupStates[3] = GroupState{Bytes: 1001} }, "123", "23456", 1},
		"newcomer dies": {func(w *world) {
			w.write(w.replace(w.Groups[3], w.Groups[3].Voters[0], id(6), "").Change)
			offline(time.Minute, 6)(w)
			w.write(w.Repair().Change)
		}, "123", "12345", 0},
	} {
		w := newWorld(t, "ssd az:a", "ssd az:b", "ssd az:c", "az:a", "ssd az:b", "ssd az:a")
		w.UniqueTag = "az:"
		w.create(config("S", 3, 0, "ssd"))
		test.fault(w)
		w.run(w.Repair)
		if voters := numbers(others(w.Groups[GroupID], 0)); w.where("S") != test.stream || voters != test.voters || len(w.Warnings()) != test.warnings {
			t.Errorf("%s: stream on %s, catalog on %s, warnings %q", name, w.where("S"), voters, w.Warnings())
		}
	}
}

func TestBalanceHoldsBack(t *testing.T) {
	steady := NodeState{Online: true, For: time.Minute}
	for name, test := range map[string]struct {
		node   NodeState
		pinned bool
		steps  int
	}{
		"steady":    {steady, false, 1},
		"pinned":    {steady, true, 0},
		"just back": {NodeState{Online: true, For: 29 * time.Second}, false, 0},
		"draining":  {NodeState{Online: true, For: time.Minute, Draining: true}, false, 0},
		"full":      {NodeState{Online: true, For: time.Minute, Full: true}, false, 0},
	} {
		w := newWorld(t, "", "")
		for _, stream := range []string{"S", "T"} {
			w.create(config(stream, 2, 0))
			w.GroupStates[w.stream(stream).Home.Group] = GroupState{Leader: id(1), Pinned: test.pinned}
		}
		w.NodeStates[id(2)] = test.node
		if steps := w.run(w.Balance); steps != test.steps {
			t.Errorf("%s: %d steps, want %d", name, steps, test.steps)
		}
	}
}

func TestReplicaLeavesNodeThatLostItsTag(t *testing.T) {
	w := newWorld(t, "ssd", "ssd", "", "ssd")
	w.create(config("S", 2, 0, "ssd"))
	n := *w.Nodes[id(1)]
	n.Tags = nil
	w.write(w.Join(Joiner{Node: n}).Change)
	if w.run(func() *Step { return cmp.Or(w.Repair(), w.Balance()) }); w.where("S") != "24" {
		t.Errorf("the stream is on %s", w.where("S"))
	}
}

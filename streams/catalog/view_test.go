package catalog

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"shoal/streams/api"
)

// catchUp applies what a stream that keeps one message for each slot still has.
func (w *world) catchUp(v *View) {
	var entries []Entry
	for i := int(v.Seq); i < len(w.log); i++ {
		if !slices.ContainsFunc(w.log[i+1:], func(e Entry) bool { return e.Slot == w.log[i].Slot }) {
			entries = append(entries, w.log[i])
		}
	}
	if _, err := v.Apply(entries, w.Seq); err != nil || !reflect.DeepEqual(v, w.View) {
		w.t.Fatalf("the views differ (%v):\n%+v\n%+v", err, v, w.View)
	}
}

func (w *world) checkPlacement() {
	for _, s := range w.Streams("A") {
		nodes, zones := w.NodesOf(*cmp.Or(s.Target, &s.Home)), map[string]bool{}
		for _, n := range nodes {
			if zones[w.Nodes[n].Tags[0]] = true; s.Config.Placement != nil && !slices.Contains(w.Nodes[n].Tags, "ssd") {
				w.t.Fatalf("%s is on a node without its tag", s.Config.Name)
			}
		}
		if len(nodes) != s.Config.Replicas || len(zones) != len(nodes) || len(w.NodesOf(s.Home)) == 0 {
			w.t.Fatalf("%+v is on %s in the zones %v", s, numbers(nodes), zones)
		}
	}
}

// TestHistories checks that plans end and keep the placement, and that a view that skips entries ends up the same.
func TestHistories(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, follower := newWorld(t, "az:a ssd", "az:b ssd", "az:c"), NewView()
		w.UniqueTag = "az:"
		pick := func(options ...string) string { return rapid.SampledFrom(options).Draw(t, "") }
		onStream := func(f func(*Stream, *api.StreamConfig)) func(*rapid.T) {
			return func(t *rapid.T) {
				c := config(pick("S", "T", "U", "V"), rapid.IntRange(1, 3).Draw(t, "replicas"), 100, []string{"ssd"}[:rapid.IntRange(0, 1).Draw(t, "tags")]...)
				if s := w.stream(c.Name); s != nil {
					f(s, c)
				} else {
					w.create(c)
				}
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"update": onStream(func(s *Stream, c *api.StreamConfig) { w.apply(w.Update(s, c, api.Unlimited())) }),
			"delete": onStream(func(s *Stream, _ *api.StreamConfig) { w.write(s.Delete()) }),
			"finish": onStream(func(s *Stream, _ *api.StreamConfig) {
				for _, old := range w.Tombstones(s.Home, s.Name()) {
					w.write(old.Forget())
				}
				if s.Target != nil {
					w.write(s.CommitMove())
				}
			}),
			"add": func(*rapid.T) { w.add("", pick("az:a", "az:b", "az:c", "az:d")+pick("", " ssd")) },
			"lose": func(t *rapid.T) {
				w.NodeStates[id(rapid.IntRange(1, len(w.NodeStates)).Draw(t, "node"))] = NodeState{For: time.Hour}
			},
			"plan": func(*rapid.T) { w.run(func() *Step { return cmp.Or(w.Repair(), w.Balance()) }) },
			"read": func(*rapid.T) { w.catchUp(follower) },
			"":     func(*rapid.T) { w.checkPlacement() },
		})
		w.catchUp(NewView())
	})
}

func TestSlotsAreReused(t *testing.T) {
	w := newWorld(t, "")
	for _, name := range "ABCDEFGH" {
		w.create(config(string(name), 1, 0))
		s := w.stream(string(name))
		w.write(s.Delete())
		w.write(s.Tombstone().Forget())
	}
	if w.nextSlot != 4 {
		t.Errorf("%d slots are in use", w.nextSlot)
	}
}

// FuzzApply takes a record on each line.
func FuzzApply(f *testing.F) {
	w := newWorld(f, "a", "a", "a")
	w.create(config("S", 2, 1, "a"))
	w.apply(w.RemovePeer(w.stream("S"), "n1"))
	w.write(w.stream("S").Delete())
	for _, e := range w.log {
		f.Add(e.Data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newWorld(t, "a", "a", "a")
		w.create(config("T", 2, 0))
		for i, line := range bytes.Split(data, []byte("\n")) {
			w.Apply([]Entry{{uint32(7 - i%8), line}}, w.Seq+1)
		}
		w.Repair()
		w.Balance()
		w.Warnings()
		w.Create("A", config("U", 2, 1), time.Time{}, api.Unlimited())
	})
}

func TestSubjectTreeMissesNoOverlap(t *testing.T) {
	patterns := []string{">"}
	for _, prefix := range []string{"", "a.", "*.", "b.*.", "a.a.a.a.", "a.a.*.a.a.", "a.a.a.a.a.a."} {
		for _, end := range []string{"a", "b", "*", "a.a", "a.>", "*.>", "*.b"} {
			patterns = append(patterns, prefix+end)
		}
	}
	tree := newSubjectTree()
	for _, p := range patterns {
		tree.update(p, 0, p, true)
	}
	for _, p := range patterns {
		found := map[string]bool{}
		tree.collect(p, found)
		for _, other := range patterns {
			if api.Overlap([]string{p}, other) && !found[other] {
				t.Errorf("%s does not find %s", p, other)
			}
		}
	}
}

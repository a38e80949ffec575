package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shoal/streams/api"
)

func TestPlacement(t *testing.T) {
	for i, test := range []struct {
		config  *api.StreamConfig
		unique  string
		offline []int
		want    string // the nodes, or the reasons
	}{
		{config: config("S", 3, 0), want: "123"},
		{config: config("S", 2, 0, "SSD"), want: "24"},
		{config: config("S", 2, 0, "!ssd"), want: "13"},
		{config: config("S", 5, 0), want: ""},
		{config: config("S", 1, 0, "all", "gpu", "x"), want: ", tags not matched ['gpu']"},
		{config: config("S", 1, 0, "!all"), want: ", tags excluded ['all']"},
		{config: config("S", 1, 1001), want: ", insufficient storage"},
		{config: config("S", 3, 500), want: "234"},
		{config: &api.StreamConfig{Name: "S", Replicas: 1, Placement: &api.Placement{Cluster: "X"}}, want: ""},
		{config: &api.StreamConfig{Name: "S", Replicas: 1, Placement: &api.Placement{Cluster: "C"}}, want: "2"},
		{config: config("S", 3, 0), unique: "az:", want: "134"},
		{config: config("S", 4, 0), unique: "az:", want: ", server tag not unique"},
		{config: config("S", 2, 0, "az:a"), unique: "az:", want: "12"},
		{config: config("S", 3, 0), offline: []int{1}, want: "234"},
		{config: config("S", 3, 0), offline: []int{1, 2}, want: "134"},
		{config: config("S", 4, 0), offline: []int{1, 2}, want: ", peer offline"},
		{config: config("S", 1, 0), offline: []int{1, 2, 3, 4}, want: ", peer offline"},
	} {
		w := newWorld(t, "all az:a", "all az:a ssd", "all az:b", "all az:c ssd")
		w.create(config("ON1", 1, 600))
		w.UniqueTag = test.unique
		for _, n := range test.offline {
			w.NodeStates[id(n)] = NodeState{}
		}
		var got string
		if err := w.create(test.config); err != nil {
			got = strings.TrimPrefix(err.Description, "no suitable peers for placement")
		} else {
			got = w.where("S")
		}
		if got != test.want {
			t.Errorf("row %d: got %q, want %q", i, got, test.want)
		}
	}
}

func TestEachNodeLeadsOneGroup(t *testing.T) {
	w := newWorld(t)
	for _, nodes := range []int{3, 9, 30} {
		for len(w.Nodes) < nodes {
			w.add("", "")
		}
		for i := range 3 * nodes {
			w.create(config(fmt.Sprint(nodes, "-", i), 3, 0))
		}
		for node, l := range w.loads() {
			if l.leads != 1 || l.groups < 2 || l.groups > 4 {
				t.Errorf("%s of %d nodes has %+v", w.NodeName(node), nodes, l)
			}
		}
	}
}

func TestPlacementsAreLimited(t *testing.T) {
	w := newWorld(t, "", "", "")
	for i := range maxGroups + 1 {
		if err := w.create(config(fmt.Sprint(i), 3, 0, fmt.Sprint("!", i))); (codeOf(err) == api.CodeNoPeers) != (i == maxGroups) {
			t.Fatalf("placement %d: %v", i, err)
		}
	}
	for _, c := range []*api.StreamConfig{config("known", 3, 0, "!0"), config("plain", 3, 0)} {
		if err := w.create(c); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
	}
}

func TestNewClusterSpreadsReplicasEvenly(t *testing.T) {
	for _, c := range []struct{ nodes, replicas int }{{3, 2}, {5, 3}, {9, 3}, {30, 3}, {9, 5}} {
		w := newWorld(t, make([]string, c.nodes)...)
		for i := range c.nodes {
			w.create(config(fmt.Sprint(i), c.replicas, 0))
		}
		for node, l := range w.loads() {
			if l.leads != 1 || l.groups != c.replicas {
				t.Errorf("%+v: %s has %+v", c, w.NodeName(node), l)
			}
		}
	}
}

func TestMirrors(t *testing.T) {
	w := newWorld(t, "")
	for name, origin := range map[string]*api.Source{"S": nil, "M1": {Name: "S"}, "M2": {Name: "S"}, "M3": {Name: "S"}, "N": {Name: "T"}} {
		w.create(&api.StreamConfig{Name: name, Replicas: 1, Mirror: origin})
	}
	w.write(w.stream("M2").Delete())
	if got := w.Mirrors(Name{"A", "S"}); len(got) != 2 || got[0] != w.stream("M1") || got[1] != w.stream("M3") {
		t.Errorf("got %v, want M1 and M3", got)
	}
}

func TestAdmission(t *testing.T) {
	for i, test := range []struct {
		account    string
		config     *api.StreamConfig
		maxStreams int
		want       api.Code
	}{
		{"A", config("S", 3, 100), 1, 0},
		{"A", config("S", 3, 101), 0, api.CodeStreamNameInUse},
		{"B", config("S", 3, 200), 1, 0},
		{"A", config("*", 1, 0), 0, api.CodeSubjectsOverlap},
		{"A", config("T", 1, 0), 1, api.CodeMaxStreams},
		{"A", config("T", 3, 100), 0, 0},
		{"A", config("T", 3, 101), 0, api.CodeInsufficientStorage},
		{"A", config("T", 3, 1<<62), 0, api.CodeInsufficientStorage},
		{"A", &api.StreamConfig{Name: "T", Replicas: 1, Storage: api.StorageMemory}, 0, api.CodeInsufficientMemory},
	} {
		w := newWorld(t, "", "", "")
		w.create(config("S", 3, 100))
		if _, err := w.Create(test.account, test.config, time.Time{}, api.AccountLimits{MaxStorage: 600, MaxStreams: test.maxStreams}); codeOf(err) != test.want {
			t.Errorf("row %d: got %v, want %d", i, err, test.want)
		}
	}
}

func TestUpdates(t *testing.T) {
	same, scale, move := config("S", 1, 600), config("S", 3, 600), config("S", 1, 600, "b")
	for name, test := range map[string]struct {
		first, second *api.StreamConfig
		want          api.Code
		target        string
	}{
		"grow":               {same, config("S", 1, 1000), 0, ""},
		"grow too much":      {same, config("S", 1, 1001), api.CodeInsufficientStorage, ""},
		"scale":              {same, scale, 0, "123"},
		"scale again":        {scale, config("S", 2, 600), 0, "12"},
		"scale back":         {scale, same, 0, ""},
		"move":               {same, move, 0, "2"},
		"move in place":      {same, config("S", 1, 600, "a"), 0, ""},
		"move and scale":     {same, config("S", 2, 600, "b"), api.CodeMoveAndScale, ""},
		"move during move":   {move, same, api.CodeMoveInProgress, "2"},
		"scale during move":  {move, config("S", 2, 600, "b"), api.CodeMoveInProgress, "2"},
		"move during scale":  {scale, config("S", 3, 600, "b"), api.CodeScaleInProgress, "123"},
		"shrink during move": {move, config("S", 1, 5, "b"), 0, "2"},
	} {
		w := newWorld(t, "a", "b", "b")
		w.create(same)
		w.apply(w.Update(w.stream("S"), test.first, api.Unlimited()))
		err, target := w.apply(w.Update(w.stream("S"), test.second, api.Unlimited())), ""
		if s := w.stream("S"); s.Target != nil {
			target = numbers(w.NodesOf(*s.Target))
			if w.write(s.CancelMove()); w.stream("S").Config.Replicas != 1 || w.stream("S").Config.Placement != nil {
				t.Errorf("%s: canceling leaves %+v", name, w.stream("S").Config)
			}
		}
		if codeOf(err) != test.want || target != test.target {
			t.Errorf("%s: got %v and the target %q, want %d and %q", name, err, target, test.want, test.target)
		}
	}
}

func TestRemovePeer(t *testing.T) {
	w := newWorld(t, "", "", "")
	w.create(config("S", 3, 0))
	remove := func(peer string, want api.Code) {
		t.Helper()
		if err := w.apply(w.RemovePeer(w.stream("S"), peer)); codeOf(err) != want {
			t.Fatalf("got %v, want %d", err, want)
		}
	}
	remove("n2", api.CodePeerRemap)
	w.add("", "")
	remove("n4", api.CodePeerNotMember)
	remove(PeerID(id(2)), 0)
	remove("n1", api.CodeMoveInProgress)
	if w.write(w.stream("S").CommitMove()); w.where("S") != "134" {
		t.Errorf("the stream is on %s", w.where("S"))
	}
}

func TestTombstoneNeverMatchesSuccessor(t *testing.T) {
	w := newWorld(t, "")
	w.create(config("S", 1, 0))
	old := w.stream("S")
	w.write(old.Delete())
	if change, err := w.Adopt(old); change != nil || err != nil {
		t.Errorf("adopting a deleted stream gives %v, %v", change, err)
	}
	if w.create(old.Config); w.stream("S").Tombstone() == old.Tombstone() {
		t.Error("the new stream counts as deleted")
	}
}

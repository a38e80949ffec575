package cluster

import (
	"encoding/json"
	"testing"
	"time"

	"shoal/streams/api"
	"shoal/streams/catalog"
)

const fuzzNode = 1 << 16

// FuzzRequest checks that no request of a peer makes the leader panic, or write what the others cannot read.
func FuzzRequest(f *testing.F) {
	for _, op := range []string{opCreate, opAdopt, opUpdate, opDelete, opForget, opRemovePeer, opCommitMove, opCancelMove, opRestartMove} {
		f.Add([]byte(`{"op":"` + op + `","name":{"Stream":"S"},"created":1,"peer":"n","config":{"name":"S","num_replicas":2}}`))
	}
	f.Add([]byte(`{"joiner":{"Node":{"id":65536},"Failed":65537,"Dissolved":["x"]}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		p := &catalog.Planner{View: catalog.NewView(), NodeStates: map[NodeID]catalog.NodeState{}}
		apply := func(change catalog.Change, _ *api.Error) {
			entries, _ := p.Encode(change)
			if _, err := p.Apply(entries, p.Seq+1); err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range []NodeID{fuzzNode, 2 * fuzzNode} {
			p.NodeStates[id] = catalog.NodeState{Online: true}
			apply(p.Join(catalog.Joiner{Node: catalog.Node{ID: id, Name: "n", Limits: [2]int64{-1, -1}}}).Change, nil)
		}
		apply(p.Create("", &api.StreamConfig{Name: "S", Replicas: 1}, time.Unix(0, 1), api.Unlimited()))
		if q := new(changeRequest); json.Unmarshal(body, q) == nil {
			apply(q.plan(p))
			apply(q.plan(p))
		}
		if q := new(joinRequest); json.Unmarshal(body, q) == nil {
			apply(p.Join(q.Joiner).Change, nil)
		}
	})
}

func FuzzStatus(f *testing.F) {
	f.Add([]byte(`{"cluster":"a","limits":[1,2],"replicas":[{"group":2,"storage":"memory","member":131073,"leads":true,"voters":[1],"bytes":5}]}`))
	f.Add([]byte(`{"cluster":"b","used":true,"dissolved":["a"],"missing":["n"],"replicas":[{"group":2,"leads":true}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s := new(status)
		if json.Unmarshal(body, s) != nil {
			return
		}
		n := newCensus(map[NodeID]*peer{fuzzNode: {status: &status{Cluster: "a"}}, 2 * fuzzNode: {status: s}}, fuzzNode)
		if s.Cluster != "a" && len(n.leaders) > 0 {
			t.Error("a stranger leads a group")
		}
		n.bestRival()
		n.serverRoom([]NodeID{2 * fuzzNode}, 3, api.StorageFile)
		n.groupState(&catalog.Group{ID: catalog.GroupID, Voters: []uint64{2*fuzzNode + 1}})
	})
}

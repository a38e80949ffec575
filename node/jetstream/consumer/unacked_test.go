package consumer

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEntriesBehaveLikeASet(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var list entries
	set := make(map[uint64]bool)
	for step := range uint64(5000) {
		seq := 1 + random.Uint64N(1+step/100)
		switch e := list.find(seq); {
		case (e != nil) != set[seq]:
			t.Fatalf("step %d: find(%d) = %v", step, seq, e)
		case e != nil:
			list.remove(e)
			delete(set, seq)
		default:
			list.add(entry{seq: seq, deliveries: 1})
			set[seq] = true
		}
		var got []uint64
		for e := range list.all() {
			got = append(got, e.seq)
		}
		if want := slices.Sorted(maps.Keys(set)); !slices.Equal(got, want) || list.len() != len(want) || len(want) > 0 && list.first().seq != want[0] {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
	}
	if cap(list.items) > 256 {
		t.Errorf("holes take %d places", cap(list.items))
	}
}

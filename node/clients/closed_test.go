package clients

import (
	"slices"
	"testing"
)

func TestClosedClients(t *testing.T) {
	var ring closedClients
	add := func(limit int, first, last uint64) {
		for id := first; id <= last; id++ {
			ring.add(Connection{ID: id}, limit)
		}
	}
	want := func(ids ...uint64) {
		t.Helper()
		var got []uint64
		for _, c := range ring.all() {
			got = append(got, c.ID)
		}
		if !slices.Equal(got, ids) {
			t.Errorf("got IDs %v, want %v", got, ids)
		}
	}
	want()
	add(3, 1, 2)
	want(1, 2)
	add(3, 3, 5)
	want(3, 4, 5)
	add(2, 6, 6) // the limit has changed
	want(5, 6)
	add(4, 7, 9)
	want(6, 7, 8, 9)
	add(5, 10, 10)
	want(6, 7, 8, 9, 10)
	add(-1, 11, 11)
	want()
	add(2, 12, 12)
	want(12)
}

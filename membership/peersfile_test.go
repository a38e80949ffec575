package membership

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestPeers(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	if list, err := readPeers(dir); len(list) != 0 || err != nil {
		t.Error(list, err)
	}
	var members []Member
	for i := range 70 {
		members = append(members, Member{ID: newID(), Gossip: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 6222).String()})
	}
	members[0].Self = true
	members[1].Liveness = Failed
	old := []peer{
		{ID: "gone", Gossip: "10.9.9.9:6222", Seen: now.Add(-time.Hour)},
		{ID: "too old", Gossip: "10.9.9.8:6222", Seen: now.Add(-8 * 24 * time.Hour)},
		{ID: "replaced", Gossip: members[2].Gossip, Seen: now.Add(-time.Hour)},
	}
	list := mergePeers(old, members[:10], now)
	if len(list) != 9 || list[8].ID != "gone" {
		t.Errorf("%+v", list)
	}
	f := peersFile{dir: dir}
	if err := f.update(members, now, false); err != nil || len(f.list) != 0 {
		t.Error("it was written at once", err)
	}
	if err := f.update(members, now.Add(peersWriteDelay), false); err != nil || len(f.list) != maxPeers {
		t.Error(len(f.list), err)
	}
	if got, err := readPeers(dir); err != nil || len(got) != maxPeers {
		t.Error(len(got), err)
	}
	// The timestamps are refreshed even if the members do not change.
	later := now.Add(peersWriteDelay + maxPeersInterval)
	for range 2 {
		if err := f.update(members, later, false); err != nil {
			t.Error(err)
		}
		later = later.Add(peersWriteDelay)
	}
	if got, err := readPeers(dir); err != nil || got[0].Seen.Before(now.Add(maxPeersInterval)) {
		t.Error(got[0], err)
	}
}

// TestPeersFileWriteIsRetried blocks the state directory with a file for a while. The write is retried
// although the members do not change.
func TestPeersFileWriteIsRetried(t *testing.T) {
	dir, now := filepath.Join(t.TempDir(), "state"), time.Now()
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f := peersFile{dir: dir}
	members := []Member{{ID: newID(), Gossip: "10.0.0.1:6222"}}
	update := func(after time.Duration) error {
		now = now.Add(after)
		return f.update(members, now, false)
	}
	if err := update(0); err != nil {
		t.Error(err)
	}
	for _, after := range []time.Duration{peersWriteDelay, peersWriteDelay, minPeersInterval} {
		if update(after) == nil {
			t.Errorf("%v later: no error although the directory is missing", after)
		}
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	_ = update(peersWriteDelay)
	if err := update(minPeersInterval); err != nil {
		t.Error(err)
	}
	if got, err := readPeers(dir); err != nil || len(got) != 1 {
		t.Error(got, err)
	}
}

// TestPeersFileIsRecreated removes the state directory, first while another member is alive and then after
// that member has gone.
func TestPeersFileIsRecreated(t *testing.T) {
	dir, now := filepath.Join(t.TempDir(), "state"), time.Now()
	f := peersFile{dir: dir}
	other := []Member{{ID: newID(), Gossip: "10.0.0.1:6222"}}
	for i, members := range [][]Member{other, other, nil} {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			now = now.Add(minPeersInterval)
			if err := f.update(members, now, false); err != nil {
				t.Error(err)
			}
		}
		if got, err := readPeers(dir); err != nil || len(got) != 1 {
			t.Errorf("time %d: the file has %v, %v", i, got, err)
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := f.update(other, now, true); err != nil {
		t.Error(err)
	}
	if got, err := readPeers(dir); err != nil || len(got) != 1 {
		t.Errorf("in the end the file has %v, %v", got, err)
	}
}

// TestPeersOfAnyAge checks that the peers file is used after weeks of downtime, or when the clock was wrong.
func TestPeersOfAnyAge(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	old := []peer{
		{ID: "ahead", Gossip: "10.9.9.9:6222", Seen: now.Add(10 * 365 * 24 * time.Hour)},
		{ID: "behind", Gossip: "10.9.9.8:6222", Seen: time.Unix(0, 0)},
	}
	if err := writePeers(dir, old); err != nil {
		t.Fatal(err)
	}
	got, err := readPeers(dir)
	if err != nil || len(got) != len(old) {
		t.Errorf("%+v, %v", got, err)
	}
	// A peer with a timestamp in the future does not outrank a live member.
	list := mergePeers(got, []Member{{ID: "alive", Gossip: "10.9.9.7:6222"}}, now.Add(time.Second))
	if len(list) != 2 || list[0].Seen.Before(list[1].Seen) || list[1].ID != "ahead" && list[0].ID != "ahead" {
		t.Errorf("%+v", list)
	}
	if list = mergePeers(list, nil, now.Add(maxPeerAge+time.Minute)); len(list) != 0 {
		t.Errorf("%+v", list)
	}
}

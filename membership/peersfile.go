package membership

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The peers file stores the addresses of other members, so that a cluster can form again after a power
// failure even if no seed is up. It has a version line and then one line per peer.
const (
	peersName    = "peers.jsonl"
	peersVersion = 1
	// maxPeers limits the number of stored peers. It is high enough that some of them survive any outage.
	maxPeers = 64
	// maxPeerAge is how long an unseen peer stays in the file. It applies only to writing. A file of any age
	// is read, because machines can be off for weeks and clocks can be wrong after a power failure.
	maxPeerAge = 7 * 24 * time.Hour
	// maxPeersFileSize limits the number of bytes that are parsed.
	maxPeersFileSize = 1 << 20
)

// peer is an entry in the peers file.
type peer struct {
	ID     string    `json:"id"`
	Name   string    `json:"name,omitempty"`
	Gossip string    `json:"gossip"`
	Route  string    `json:"route,omitempty"`
	Seen   time.Time `json:"seen"`
}

type peersHeader struct {
	Version int `json:"version"`
}

// readPeers reads the peers file in dir. It skips damaged entries, so that a power failure cannot prevent a
// server from starting.
func readPeers(dir string) ([]peer, error) {
	b, err := os.ReadFile(filepath.Join(dir, peersName))
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	lines := bufio.NewScanner(bytes.NewReader(b[:min(len(b), maxPeersFileSize)]))
	var head peersHeader
	if !lines.Scan() || json.Unmarshal(lines.Bytes(), &head) != nil || head.Version != peersVersion {
		return nil, fmt.Errorf("%s is not a list of peers of version %d", filepath.Join(dir, peersName), peersVersion)
	}
	var list []peer
	for lines.Scan() && len(list) < maxPeers {
		var p peer
		if json.Unmarshal(lines.Bytes(), &p) != nil {
			continue
		}
		if _, err := netip.ParseAddrPort(p.Gossip); err == nil {
			list = append(list, p)
		}
	}
	return list, nil
}

// writePeers replaces the peers file atomically. It creates the directory if it is missing.
func writePeers(dir string, list []peer) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	if err := enc.Encode(peersHeader{peersVersion}); err != nil {
		return err
	}
	for _, p := range list {
		if err := enc.Encode(p); err != nil {
			return err
		}
	}
	f, err := os.CreateTemp(dir, peersName+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // fails harmlessly after the rename
	if _, err := f.Write(b.Bytes()); err != nil {
		f.Close()
		return err
	}
	if err := f.Sync(); err != nil {
		f.Close()
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	return os.Rename(f.Name(), filepath.Join(dir, peersName))
}

// mergePeers merges the live members into old, with one peer per address. It keeps the maxPeers most recently
// seen peers.
func mergePeers(old []peer, members []Member, now time.Time) []peer {
	byAddr := make(map[string]peer)
	for _, p := range old {
		if p.Seen.After(now) { // the clock was wrong
			p.Seen = now
		}
		if now.Sub(p.Seen) <= maxPeerAge {
			byAddr[p.Gossip] = p
		}
	}
	for _, m := range members {
		switch {
		case m.Self:
			delete(byAddr, m.Gossip)
		case m.IsLive():
			byAddr[m.Gossip] = peer{ID: m.ID, Name: m.Name, Gossip: m.Gossip, Route: m.Route, Seen: now}
		}
	}
	list := make([]peer, 0, len(byAddr))
	for _, p := range byAddr {
		list = append(list, p)
	}
	slices.SortFunc(list, func(a, b peer) int {
		return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(a.ID, b.ID))
	})
	return list[:min(len(list), maxPeers)]
}

// peersFile keeps the peers file up to date. It is not safe for concurrent use.
type peersFile struct {
	dir     string
	list    []peer
	written time.Time
	alive   map[string]bool // address and ID of each member that was live at the last write
	dirty   time.Time       // when the file became out of date
	err     error           // error of the last write
}

const (
	// peersWriteDelay delays a write to collect further changes. minPeersInterval and maxPeersInterval bound
	// the interval between writes. The maximum keeps the timestamps fresh.
	peersWriteDelay, minPeersInterval, maxPeersInterval = time.Second, 10 * time.Second, time.Hour
)

// update writes the file if the members have changed. Writes are delayed and rate-limited unless last is set.
// It returns the error of the latest write, even if it is too early to retry.
func (f *peersFile) update(members []Member, now time.Time, last bool) error {
	if f.dir == "" {
		return nil
	}
	alive := make(map[string]bool)
	for i := range members {
		if m := &members[i]; m.IsLive() && !m.Self {
			alive[m.Gossip+m.ID] = true
		}
	}
	missing := f.isMissing()
	same := len(alive) == len(f.alive) && !missing
	for k := range alive {
		same = same && f.alive[k]
	}
	switch {
	case len(alive) == 0 && !missing:
		// Keep the file: an isolated node needs it to find its peers again.
		return f.err
	case same && !last && f.err == nil && now.Sub(f.written) < maxPeersInterval:
		f.dirty = time.Time{}
		return nil
	case f.dirty.IsZero() && !last:
		f.dirty = now
		return f.err
	case !last && (now.Sub(f.dirty) < peersWriteDelay || now.Sub(f.written) < minPeersInterval):
		return f.err
	}
	f.list = mergePeers(f.list, members, now)
	f.written, f.dirty, f.alive = now, time.Time{}, alive
	f.err = writePeers(f.dir, f.list)
	return f.err
}

// isMissing reports whether there are peers to store and the file does not exist.
func (f *peersFile) isMissing() bool {
	if len(f.list) == 0 {
		return false
	}
	_, err := os.Stat(filepath.Join(f.dir, peersName))
	return os.IsNotExist(err)
}

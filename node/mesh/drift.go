package mesh

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"shoal/membership"
)

// The servers of a cluster should have the same settings, or one refuses what another accepts. Each server
// gossips short digests of them, and sends the values on request. A digest covers no secret, because that
// would allow guessing it.
const (
	driftTag = "dg"
	// digestLength is the number of hexadecimal digits of each digest.
	digestLength = 8
	// driftAfter is how long a difference has to last before it is logged.
	driftAfter = 10 * time.Second
)

// driftVersion is the section without a digest. Gossip carries the version itself.
const driftVersion = "version"

// digested are the sections that have a digest, in the order in which they are gossiped. A later version
// may append others.
var digested = [...]string{"limits", "auth", "cluster", "flags"}

// digests returns the tag with the digests of settings.
func digests(settings map[string]map[string]string) string {
	var b strings.Builder
	for _, section := range digested {
		h := sha256.New()
		for _, name := range slices.Sorted(maps.Keys(settings[section])) {
			fmt.Fprintf(h, "%s=%s\n", name, settings[section][name])
		}
		b.WriteString(hex.EncodeToString(h.Sum(nil))[:digestLength])
	}
	return b.String()
}

// Drift is a section of settings in which live members differ.
type Drift struct {
	Section string
	// Values lists the member names for each version or digest.
	Values map[string][]string
}

// drifts finds the sections in which members differ.
func drifts(all []membership.Member) []Drift {
	list := []Drift{{driftVersion, make(map[string][]string)}}
	for _, section := range digested {
		list = append(list, Drift{section, make(map[string][]string)})
	}
	note := func(d *Drift, value, name string) { d.Values[value] = append(d.Values[value], name) }
	for i := range all {
		member := &all[i]
		if member.Liveness != membership.Alive {
			continue
		}
		note(&list[0], member.Version, member.Name)
		tag := member.Tags[driftTag]
		for k := range digested {
			if at := k * digestLength; len(tag) >= at+digestLength { // otherwise the digest has not arrived yet
				note(&list[k+1], tag[at:at+digestLength], member.Name)
			}
		}
	}
	list = slices.DeleteFunc(list, func(d Drift) bool { return len(d.Values) < 2 })
	for _, d := range list {
		for _, names := range d.Values {
			slices.Sort(names)
		}
	}
	return list
}

// Drift returns the sections in which live members differ, according to gossip.
func (m *Mesh) Drift() []Drift {
	if c := m.members.cluster.Load(); c != nil {
		return drifts(c.Members())
	}
	return nil
}

// driftLog logs each difference once.
type driftLog struct {
	mu     sync.Mutex // guards the rest
	since  map[string]time.Time
	logged map[string]string
}

// update logs differences that have lasted for driftAfter, and their end.
func (l *driftLog) update(m *Mesh, all []membership.Member, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.since == nil {
		l.since, l.logged = make(map[string]time.Time), make(map[string]string)
	}
	found := make(map[string]bool)
	for _, d := range drifts(all) {
		found[d.Section] = true
		since, ok := l.since[d.Section]
		if !ok {
			l.since[d.Section] = now
			continue
		}
		if now.Sub(since) < driftAfter {
			continue
		}
		// Only a change of the values is logged, not a new member with a known value.
		if values := strings.Join(slices.Sorted(maps.Keys(d.Values)), " "); l.logged[d.Section] != values {
			l.logged[d.Section] = values
			m.log.Warn("The servers of the cluster differ, see shoal members --drift", "in", d.Section, "servers", d.String())
		}
	}
	for section := range l.since {
		if !found[section] {
			if l.logged[section] != "" {
				m.log.Info("The servers of the cluster no longer differ", "in", section)
			}
			delete(l.since, section)
			delete(l.logged, section)
		}
	}
}

// String lists the members for each value.
func (d *Drift) String() string {
	var parts []string
	for _, value := range slices.Sorted(maps.Keys(d.Values)) {
		parts = append(parts, value+": "+strings.Join(d.Values[value], ", "))
	}
	return strings.Join(parts, "; ")
}

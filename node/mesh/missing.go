package mesh

import (
	"slices"
	"strings"
	"sync"
	"time"

	"shoal/membership"
)

// Any two live members should have a route. Without it their clients cannot reach each other, and no third
// server would notice. So each server gossips a tag with the members to which it has no route. The tag is
// usually empty.
const (
	missingTag = "mr"
	// missingPrefix is the length of the ID prefixes in the tag. It is enough to tell members apart.
	missingPrefix = 10
	// maxMissing limits the entries of the tag. A few are enough to show a problem.
	maxMissing = 5
	// missingInterval is the shortest time between two checks, because members change constantly while a
	// large cluster starts.
	missingInterval = 500 * time.Millisecond
	// missingAfter is how long a route is missing before it enters the tag. Dialing usually takes less.
	missingAfter = 4 * time.Second
	// degradedAfter is how long a route is missing before the pair is reported.
	degradedAfter = 5 * time.Second
	// stableAfter is the age from which a route counts. A route that the peer refuses ends sooner.
	stableAfter = time.Second
	// lostAfter is how long an unreachable route to a live member is kept. TCP backs off for up to minutes,
	// while a new route takes seconds.
	lostAfter = 10 * time.Second
)

// stable returns the routes to a peer that are at least stableAfter old.
func (t *routes) stable(id string, now time.Time) []*route {
	return slices.DeleteFunc(t.to(id), func(r *route) bool { return now.Sub(r.Start) < stableAfter })
}

// Pair is two live members without a route between them, as reported by the first.
type Pair struct {
	From, To     string // names
	FromID, ToID string
	Since        time.Time
}

// missing tracks the pairs of members without a route.
type missing struct {
	// checkAlive is members.checkAlive. It is needed because gossip can take half a minute to detect a
	// failure.
	checkAlive func(id string, since time.Time) bool

	mu        sync.Mutex           // guards the rest
	lastCheck time.Time            // the time of the last check
	own       map[string]time.Time // since when this server has had no route, by member ID
	pairs     map[[2]string]*pairState
	tag       string // the current value of the tag
}

type pairState struct {
	Pair
	seen     bool // a tag named the pair in this round
	degraded bool // Degraded returns the pair
	logged   bool // only one direction of a pair is logged
}

// update compares members with routes, sets the tag, and logs degraded pairs.
func (t *missing) update(m *Mesh, c *membership.Cluster, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.lastCheck) < missingInterval {
		return
	}
	t.lastCheck = now
	all := c.Members()
	if t.own == nil {
		t.checkAlive, t.own, t.pairs = m.members.checkAlive, make(map[string]time.Time), make(map[[2]string]*pairState)
	}
	var tag []string
	missed := make(map[string]bool)
	tagged := strings.Split(t.tag, ",")
	for _, member := range all {
		if member.Self || !member.IsLive() || member.Route == "" {
			continue
		}
		stable := m.routes.stable(member.ID, now)
		if slices.ContainsFunc(stable, func(r *route) bool { return r.reach() != unreachable }) {
			continue
		}
		// A member that only others reach is suspected from time to time. It may be dead, so suspicion
		// neither adds it to the tag nor removes it.
		since, ok := t.own[member.ID]
		if !ok && member.Liveness == membership.Suspect {
			continue
		}
		missed[member.ID] = true
		c.Check(member.ID)
		prefix := member.ID[:min(missingPrefix, len(member.ID))]
		if !ok {
			t.own[member.ID] = now
		} else if now.Sub(since) > missingAfter && len(stable) == 0 && len(tag) < maxMissing &&
			(member.Liveness == membership.Alive || slices.Contains(tagged, prefix)) {
			tag = append(tag, prefix)
		}
		if ok && now.Sub(since) > lostAfter {
			for _, r := range stable {
				r.cutIfUnreachable()
			}
		}
	}
	for id := range t.own {
		if !missed[id] {
			delete(t.own, id)
		}
	}
	slices.Sort(tag)
	if text := strings.Join(tag, ","); text != t.tag {
		if err := c.SetTag(missingTag, text); err != nil { // this server has left
			m.log.Debug("Cannot publish the missing routes by gossip", "error", err)
		}
		t.tag = text
	}
	t.collect(m, all, now)
}

// collect updates the pairs from the tags of all members. The caller holds the lock.
func (t *missing) collect(m *Mesh, all []membership.Member, now time.Time) {
	for _, p := range t.pairs {
		p.seen = false
	}
	for _, from := range all {
		if !from.IsLive() || from.Tags[missingTag] == "" {
			continue
		}
		for prefix := range strings.SplitSeq(from.Tags[missingTag], ",") {
			i := slices.IndexFunc(all, func(member membership.Member) bool {
				return len(prefix) > 0 && strings.HasPrefix(member.ID, prefix) && member.IsLive()
			})
			if i < 0 {
				continue
			}
			t.record(m, all, &from, &all[i], now)
		}
	}
	for key, p := range t.pairs {
		if !p.seen {
			if p.logged && isLiveMember(all, key[0]) && isLiveMember(all, key[1]) {
				m.log.Info("Servers " + p.From + " and " + p.To + " reach each other again")
			}
			delete(t.pairs, key)
		}
	}
}

// isLiveMember reports whether all has a live member with that ID.
func isLiveMember(all []membership.Member, id string) bool {
	return slices.ContainsFunc(all, func(member membership.Member) bool { return member.ID == id && member.IsLive() })
}

// witness returns the name of a third member that still has a route to the member to, or "". It requires a
// sign of life after since.
func (t *missing) witness(m *Mesh, all []membership.Member, from, to *membership.Member, since time.Time) string {
	name := ""
	for _, member := range all {
		switch {
		case member.ID == from.ID || member.ID == to.ID || member.Liveness != membership.Alive:
		case member.Self && m.routes.has(to.ID) && t.checkAlive(to.ID, since):
			return member.Name
		case !member.Self && !slices.Contains(strings.Split(member.Tags[missingTag], ","), to.ID[:min(missingPrefix, len(to.ID))]) && t.checkAlive(member.ID, since):
			name = member.Name
		}
	}
	return name
}

// record records that one member has no route to another. The caller holds the lock.
func (t *missing) record(m *Mesh, all []membership.Member, from, to *membership.Member, now time.Time) {
	key := [2]string{from.ID, to.ID}
	p := t.pairs[key]
	if p == nil {
		p = &pairState{Pair: Pair{From: from.Name, To: to.Name, FromID: from.ID, ToID: to.ID, Since: now.Add(-missingAfter)}}
		t.pairs[key] = p
	}
	p.seen = true
	if to.Self {
		// The peer has no route to this server, so any route on this side is probably dead.
		for _, r := range m.routes.to(from.ID) {
			r.probe(suspectTimeout)
		}
	}
	if p.degraded || now.Sub(p.Since) <= degradedAfter || from.Liveness != membership.Alive || to.Liveness != membership.Alive {
		return
	}
	though := "though both are alive"
	if name := t.witness(m, all, from, to, p.Since); name != "" {
		though = "though " + name + " does"
	} else if !t.checkAlive(to.ID, p.Since) {
		return
	}
	p.degraded = true
	if back := t.pairs[[2]string{to.ID, from.ID}]; back != nil && back.logged {
		return
	}
	p.logged = true
	m.log.Warn("Server " + from.Name + " does not reach " + to.Name + ", " + though + ": their clients cannot exchange messages")
}

// degradedSince returns since when the member id has had no route to the member to, or zero if the pair is
// not degraded.
func (t *missing) degradedSince(id, to string) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.pairs[[2]string{id, to}]; p != nil && p.degraded {
		return p.Since
	}
	return time.Time{}
}

// Degraded returns the pairs of members that have been without a route for more than five seconds.
func (m *Mesh) Degraded() []Pair {
	t := &m.members.missing
	t.mu.Lock()
	defer t.mu.Unlock()
	var list []Pair
	for _, p := range t.pairs {
		if p.degraded {
			list = append(list, p.Pair)
		}
	}
	slices.SortFunc(list, func(a, b Pair) int { return strings.Compare(a.From+" "+a.To, b.From+" "+b.To) })
	return list
}

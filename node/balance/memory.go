package balance

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"shoal/membership"
	"shoal/node/clients"
)

const (
	// window is how long servers balance after a member has come, and how long a moved client is left alone.
	window = time.Hour
	// maxScores limits the bad scores that outlast a window.
	maxScores = 1 << 14
	// missingPenalty is the number of good moves that make up for a missing client with the same traits.
	missingPenalty = 4
)

// Counts are the moves of a server by their result.
type Counts struct {
	// Arrived clients have connected to a server that lacked clients, and Strayed ones to another.
	Arrived int `state:"1"`
	Strayed int `state:"2"`
	// Returned clients have come back.
	Returned int `state:"3"`
	// Missing clients were not seen on any member in time.
	Missing int `state:"4"`
}

func (c *Counts) add(d Counts) {
	*c = Counts{c.Arrived + d.Arrived, c.Strayed + d.Strayed, c.Returned + d.Returned, c.Missing + d.Missing}
}

// problem returns why further moves would do more harm than good, or "".
func (c Counts) problem() string {
	switch {
	case c.Missing >= maxUnderWay && 20*c.Missing > c.Arrived:
		return "moved clients do not reconnect"
	case c.Returned >= 2*maxUnderWay && c.Returned > c.Arrived,
		c.Strayed >= 10*maxUnderWay && c.Strayed > 4*c.Arrived:
		return "moved clients do not use or cannot reach the advertised addresses"
	}
	return ""
}

// State is what a balancer remembers, as plain data for a live upgrade.
type State struct {
	// Members holds when each active member was last seen, by ID.
	Members map[string]time.Time `state:"1"`
	// Until is the end of the window in which the server balances.
	Until time.Time `state:"2"`
	// Ordered is set from a command to balance until the server is done.
	Ordered bool `state:"3"`
	// Spared holds when each connection may be moved again, by ID. The zero time means never.
	Spared map[uint64]time.Time `state:"4"`
	// Scores holds good moves less bad ones, by the digest of the clients' traits. Clients below 0 stay.
	Scores map[uint64]int `state:"5"`
	// Total counts all moves, and Recent those of this window.
	Total  Counts `state:"6"`
	Recent Counts `state:"7"`
}

// clone returns a deep copy in which no map is nil.
func (s State) clone() State {
	s.Members, s.Spared, s.Scores = maps.Collect(maps.All(s.Members)), maps.Collect(maps.All(s.Spared)), maps.Collect(maps.All(s.Scores))
	return s
}

// memory makes a State safe for concurrent use.
type memory struct {
	mu sync.Mutex // guards s
	s  State
}

// State returns a copy of what the balancer remembers.
func (b *Balancer) State() State {
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()
	return b.memory.s.clone()
}

// Restore continues from the state of the process that this one replaces.
func (b *Balancer) Restore(s State) {
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()
	b.memory.s = s.clone()
}

// Counts returns the results of all moves away from this server.
func (b *Balancer) Counts() Counts {
	b.memory.mu.Lock()
	defer b.memory.mu.Unlock()
	return b.memory.s.Total
}

// observe opens the window if a member has come: it is new, undrained or back from a failure. A member that is
// upgraded in place keeps its ID, so it has not come. observe reports whether the window is open, and whether an
// order is pending.
func (m *memory) observe(members []membership.Member, now time.Time) (open, ordered bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := &m.s
	for i := range members {
		switch member := &members[i]; {
		case !member.IsLive() || member.State == membership.Draining:
			delete(s.Members, member.ID)
		case member.State == membership.Active:
			if _, known := s.Members[member.ID]; !known {
				s.Until, s.Recent = now.Add(window), Counts{}
			}
			s.Members[member.ID] = now
		}
	}
	if !s.Until.IsZero() && now.After(s.Until) {
		s.Until, s.Ordered = time.Time{}, false
		maps.DeleteFunc(s.Members, func(_ string, seen time.Time) bool { return now.Sub(seen) > window })
		maps.DeleteFunc(s.Spared, func(_ uint64, until time.Time) bool { return !until.IsZero() && now.After(until) })
		maps.DeleteFunc(s.Scores, func(_ uint64, score int) bool { return score >= 0 })
		maps.DeleteFunc(s.Scores, func(uint64, int) bool { return len(s.Scores) > maxScores })
	}
	return !s.Until.IsZero(), s.Ordered
}

// order records a command to balance, which opens the window.
func (m *memory) order(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.s.Until, m.s.Recent, m.s.Ordered = now.Add(window), Counts{}, true
}

// endOrder undoes order, but leaves the window open.
func (m *memory) endOrder() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.s.Ordered = false
}

// spare leaves a connection alone for the duration of a window, or for good.
func (m *memory) spare(id uint64, now time.Time, forGood bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.s.Spared[id] = now.Add(window)
	if forGood {
		m.s.Spared[id] = time.Time{}
	}
}

// record adds the result of one move.
func (m *memory) record(k key, result Counts) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.s.Total.add(result)
	m.s.Recent.add(result)
	m.s.Scores[uint64(k)] += result.Arrived - result.Returned - missingPenalty*result.Missing
}

// recent returns the results of the moves in this window.
func (m *memory) recent() Counts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.s.Recent
}

// withoutSpared removes the clients that are left alone from the list of all clients, which is ordered by ID. It
// also forgets the connections that have ended.
func (m *memory) withoutSpared(all []clients.Resident, now time.Time) []clients.Resident {
	m.mu.Lock()
	maps.DeleteFunc(m.s.Spared, func(id uint64, until time.Time) bool {
		i, open := slices.BinarySearchFunc(all, id, func(c clients.Resident, id uint64) int { return cmp.Compare(c.ID, id) })
		return !open && i < len(all) || !until.IsZero() && now.After(until) // a higher ID may be newer than the list
	})
	s := m.s.clone() // logins must not wait for the loop below
	m.mu.Unlock()
	maps.DeleteFunc(s.Scores, func(_ uint64, score int) bool { return score >= 0 })
	return slices.DeleteFunc(all, func(c clients.Resident) bool {
		_, spared := s.Spared[c.ID]
		return spared || len(s.Scores) > 0 && s.Scores[uint64(keyOf(c.Traits))] < 0
	})
}

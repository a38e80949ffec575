package balance

import (
	"fmt"
	"hash/fnv"
	"maps"
	"sync"
	"time"

	"shoal/node/clients"
)

const (
	// refusalTime limits how long after the announcement of a move a server turns the client away.
	refusalTime = time.Second
	// quietTime is how long a server turns away nothing that looks like a new client. The next such connection
	// could be new as well, and libraries do not retry their first connection.
	quietTime = 30 * time.Second
	// maxFresh limits the keys of new clients that the gate remembers.
	maxFresh = 1 << 16
)

// key is a digest of a client's traits, or of its address alone. It is the same on all servers.
type key uint64

func keyOf(t clients.Traits) key {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s\x00%s\x00%s\x00%s\x00%s\x00%t", t.IP, t.Name, t.Lang, t.Version, t.User, t.WebSocket)
	return key(h.Sum64())
}

func addressKey(ip string, webSocket bool) key {
	return keyOf(clients.Traits{IP: ip, WebSocket: webSocket})
}

// gate recognizes the clients that servers have announced. It implements [clients.Gate].
type gate struct {
	self   string // the ID of this server
	memory *memory

	mu       sync.Mutex              // guards the fields below
	senders  map[string]*expectation // by server ID
	fresh    map[key]time.Time       // the last login that no server had announced
	overflow time.Time               // when fresh was last full
}

// expectation holds the clients that one server is moving.
type expectation struct {
	awaited, refusals  map[key]int
	arrived            []key // since the last notice
	announced, updated time.Time
}

// update applies a notice, and returns the sender's clients that have arrived since its last one.
func (g *gate) update(n *notice, now time.Time) (arrived []key) {
	g.mu.Lock()
	defer g.mu.Unlock()
	next := &expectation{awaited: count(n.Awaited), refusals: count(n.Refuse), announced: now, updated: now}
	var last expectation
	if e := g.senders[n.From]; e != nil {
		last = *e
	}
	for _, k := range last.arrived {
		next.awaited[k]--
	}
	if !n.First {
		next.announced = last.announced
		for k, wanted := range next.refusals {
			next.refusals[k] = min(wanted, last.refusals[k])
		}
	}
	g.senders[n.From] = next
	return last.arrived
}

func count(keys []key) map[key]int {
	counts := make(map[key]int, len(keys))
	for _, k := range keys {
		counts[k]++
	}
	return counts
}

// AdmitAddress implements [clients.Gate].
func (g *gate) AdmitAddress(ip string, webSocket bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.senders) == 0 || !g.takeRefusal(addressKey(ip, webSocket), time.Now())
}

// AdmitClient implements [clients.Gate].
func (g *gate) AdmitClient(id uint64, t clients.Traits) bool {
	k, tcp, web, now := keyOf(t), addressKey(t.IP, false), addressKey(t.IP, true), time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.takeRefusal(k, now) {
		return false
	}
	// If clients with the same traits are on their way from several servers, the latest move is the likeliest.
	var from *expectation
	for _, e := range g.senders {
		if e.awaited[k] > 0 && (from == nil || e.announced.After(from.announced)) {
			from = e
		}
	}
	switch {
	case from != nil:
		from.awaited[k]--
		from.arrived = append(from.arrived, k)
		g.memory.spare(id, now, from == g.senders[g.self])
	case len(g.fresh) < maxFresh:
		g.fresh[k], g.fresh[tcp], g.fresh[web] = now, now, now
	default:
		g.overflow = now
	}
	return true
}

// takeRefusal uses up a refusal of k, and reports whether there was one. The caller holds mu.
func (g *gate) takeRefusal(k key, now time.Time) bool {
	for _, e := range g.senders {
		if e.refusals[k] > 0 && now.Sub(e.announced) < refusalTime && g.isQuietLocked(k) {
			e.refusals[k]--
			return true
		}
	}
	return false
}

// isQuiet reports whether the gate would turn k away on request.
func (g *gate) isQuiet(k key) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.isQuietLocked(k)
}

func (g *gate) isQuietLocked(k key) bool { return g.fresh[k].IsZero() && g.overflow.IsZero() }

// expire forgets old logins, and the notices of servers that send no more.
func (g *gate) expire(now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.senders, func(_ string, e *expectation) bool { return now.Sub(e.updated) > 2*arrivalTime })
	before := len(g.fresh)
	maps.DeleteFunc(g.fresh, func(_ key, at time.Time) bool { return now.Sub(at) > quietTime })
	if before > 0 && len(g.fresh) == 0 {
		g.fresh = make(map[key]time.Time) // a map never shrinks
	}
	if now.Sub(g.overflow) > quietTime {
		g.overflow = time.Time{}
	}
}

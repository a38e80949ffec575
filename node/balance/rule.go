package balance

import (
	"math"
	"time"
)

const (
	// A server is out of balance if it differs from the mean by more than beginShare and beginClients.
	beginShare, beginClients = 0.10, 20
	// beginDelay is how long that must last before clients move.
	beginDelay = 10 * time.Second
	// Moves stop when a server is at most stopShare above the mean, and none is more than stopLack below it.
	stopShare, stopLack = 0.03, 0.07
	// A server sheds its excess in this many rounds, with at most maxPerRound clients in each.
	rounds, maxPerRound = 60, 200
)

// load is the number of clients of a server, and how many more it can accept.
type load struct{ clients, free int }

// loads describes all servers that take part.
type loads []load

func (all loads) mean() float64 {
	sum := 0
	for _, l := range all {
		sum += l.clients
	}
	return float64(sum) / float64(max(1, len(all)))
}

// lack returns how many clients a server needs to reach the mean, as far as it can accept them.
func (l load) lack(mean float64) int { return max(0, min(l.free, int(math.Round(mean))-l.clients)) }

// emptiest returns the index of the server that lacks the most clients, and their number.
func (all loads) emptiest() (index, lack int) {
	mean := all.mean()
	for i, l := range all {
		if n := l.lack(mean); n > lack {
			index, lack = i, n
		}
	}
	return index, lack
}

// isSkewed reports whether a server with own clients has a reason to begin. The emptiest server counts too:
// in a large cluster, one empty server leaves the others only slightly above the mean.
func (all loads) isSkewed(own int) bool {
	mean := all.mean()
	_, lack := all.emptiest()
	return max(float64(own)-mean, float64(lack)) > max(beginShare*mean, beginClients)
}

// surplus returns how many more clients a server with own clients sheds, once it has begun.
func (all loads) surplus(own int) int {
	mean := all.mean()
	switch _, lack := all.emptiest(); {
	case lack == 0:
		return 0
	case float64(lack) > max(stopLack*mean, 1):
		return max(0, own-int(mean))
	}
	return max(0, own-int(math.Ceil(mean*(1+stopShare))))
}

// pace decides when a server sheds clients, and how fast. The zero value is at rest.
type pace struct {
	skewedSince time.Time
	shedding    bool
	perRound    int
}

// isDue records whether the rough counts are skewed. It reports whether to call quota with exact ones.
func (p *pace) isDue(now time.Time, skewed bool) bool {
	if !skewed || p.skewedSince.IsZero() {
		p.skewedSince = now
	}
	return p.shedding || now.Sub(p.skewedSince) >= beginDelay
}

// quota returns how many clients to move in this round. If that is none, the pace is at rest again.
func (p *pace) quota(own int, all loads) int {
	surplus := all.surplus(own)
	if surplus == 0 || !p.shedding && !all.isSkewed(own) {
		*p = pace{}
		return 0
	}
	p.shedding = true
	p.perRound = max(p.perRound, int(math.Ceil((float64(own)-all.mean())/rounds)))
	return min(surplus, p.perRound, maxPerRound)
}

// draw returns an index with a chance in proportion to its weight, or -1 if all weights are 0.
func draw(weights []int, intN func(int) int) int {
	sum := 0
	for _, w := range weights {
		sum += w
	}
	if sum == 0 {
		return -1
	}
	i := 0
	for n := intN(sum); n >= weights[i]; i++ {
		n -= weights[i]
	}
	return i
}

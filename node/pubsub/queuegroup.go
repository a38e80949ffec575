package pubsub

import (
	"math/rand/v2"
	"slices"

	"shoal/wire"
)

// queueGroup holds the members of one queue group that match a subject.
type queueGroup struct {
	name    string
	members []*group
	remote  bool // some members are on peers
}

// queue returns the named queue group, or nil. It uses a map for many groups, so that a message that names
// them all does not stall the route.
func (e *entry) queue(name string) *queueGroup {
	if len(e.queues) <= maxLinearSearch {
		for i := range e.queues {
			if e.queues[i].name == name {
				return &e.queues[i]
			}
		}
		return nil
	}
	if e.queueIndex == nil {
		e.queueIndex = make(map[string]int, len(e.queues))
		for i := range e.queues {
			e.queueIndex[e.queues[i].name] = i
		}
	}
	if i, ok := e.queueIndex[name]; ok {
		return &e.queues[i]
	}
	return nil
}

// chooseMembers adds one member of each queue group to the receivers in p.picks and p.peers. For a message from a
// peer, only the queue groups that it names count.
func (p *publisher) chooseMembers(e *entry, op *wire.Op) {
	p.chosen = append(p.chosen[:0], e.groups...)
	if p.cache.self.isRoute && !p.cache.toPeers {
		for _, name := range op.Queues {
			var g *group
			if q := e.queue(string(name)); q != nil {
				g = q.pick()
			}
			if g != nil {
				p.chosen = append(p.chosen, g)
			} else if !isHandOverQueue(string(name)) {
				p.unserved = append(p.unserved, name)
			}
		}
		p.picks = p.chosen
		return
	}
	for _, g := range e.peers {
		g.queueNames, g.queueNameBytes = g.queueNames[:0], 0
		if g.plain {
			p.peers = append(p.peers, g)
		}
	}
	for i := range e.queues {
		switch g := e.queues[i].pick(); {
		case g == nil:
		case g.peer != nil:
			p.addQueueName(g)
		default:
			p.chosen = append(p.chosen, g)
		}
	}
	p.picks = p.chosen
}

// maxQueueNameBytes limits the queue names in one message to a peer, which would reject a much longer line.
// Groups beyond the limit do not get the message.
const maxQueueNameBytes = controlLineAllowance / 2

// addQueueName adds the queue group of a remote member to the message for its peer.
func (p *publisher) addQueueName(member *group) {
	peer := member.peer
	if r := member.subs[0].session.route; !r.queued.Load() {
		r.watch.start()
	}
	if i := slices.IndexFunc(p.peers, func(g *group) bool { return g.set == peer.set }); i >= 0 {
		peer = p.peers[i]
	} else {
		peer.queueNames, peer.queueNameBytes = peer.queueNames[:0], 0
		p.peers = append(p.peers, peer)
	}
	if queue := member.subs[0].queue; peer.queueNameBytes+len(queue) < maxQueueNameBytes {
		peer.queueNames = append(peer.queueNames, queue)
		peer.queueNameBytes += len(queue) + 1
	}
}

// pick chooses a member at random. Local and remote members have the same chance. It skips members that have
// reached their limit.
func (q *queueGroup) pick() *group {
	if q.remote {
		if isSticky(q.name) {
			return q.pickOldest()
		}
		return q.pickWeighted()
	}
	n := len(q.members)
	first := 0
	if n > 1 {
		first = rand.IntN(n)
	}
	for i := range n {
		g := q.members[(first+i)%n]
		if !g.subs[0].isExhausted() {
			return g
		}
	}
	return nil
}

// pickWeighted is pick for a group with remote members, where one subscription may stand for several. Members
// behind leaf nodes or on penalized connections are chosen only if there are no others.
func (q *queueGroup) pickWeighted() *group {
	for _, fallback := range [...]bool{false, true} {
		total := 0
		for _, g := range q.members {
			if g.subs[0].isFallback() == fallback {
				total += g.subs[0].numMembers()
			}
		}
		if total == 0 {
			continue
		}
		at := rand.IntN(total)
		var last *group
		for _, g := range q.members {
			if g.subs[0].isFallback() != fallback {
				continue
			}
			if n := g.subs[0].numMembers(); n > 0 {
				last = g
				if at -= n; at < 0 {
					break
				}
			}
		}
		if last != nil { // the weights may have changed since they were added up
			return last
		}
	}
	return nil
}

// isFallback reports whether other members of the queue group are preferred.
func (s *subscription) isFallback() bool { return s.leaf || s.session.penalties.isPenalized() }

// numMembers returns how many members of the queue group the subscription stands for.
func (s *subscription) numMembers() int {
	switch {
	case s.session.isRoute:
		return int(s.weight.Load())
	case s.isExhausted():
		return 0
	}
	return 1
}

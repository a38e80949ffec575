package pubsub

import (
	"hash/maphash"
	"slices"
	"time"
)

// group holds the subscriptions that get a message as the same bytes, except for their IDs. A session is in a
// group at most once.
type group struct {
	groupKey
	set  *receiverSet
	subs []*subscription
	// prefix is "HMSG subject sid ", or "HMSG account subject " if the receivers are peers.
	prefix []byte
	// barePrefix is the prefix for a message without headers. It has MSG or RMSG instead of HMSG.
	barePrefix []byte
	// sids concatenates the subscription IDs in the order of set. It is empty if all are equal.
	sids []byte
	// limited is set if the group is a single subscription with a message limit.
	limited bool
	routed  bool // the receivers are peers
	// rendered is the number of messages that are not yet counted in the subscriptions.
	rendered int64
	one      [1]*subscription // backs subs while there is only one

	peer           *group   // for a remote queue member, the group of its peer
	plain          bool     // the peer has interest outside of queue groups
	queueNames     []string // the queue groups that the peer serves for the current message
	queueNameBytes int      // their length in a line
}

// groupKey holds the properties that the subscriptions of a group share.
type groupKey struct {
	nth          int32 // n for a session's nth matching subscription, so that it is in no group twice
	sidLen       int32
	noHeaders    bool   // the receivers understand no headers
	mayRespond   bool   // the receivers have allow_responses
	noUnpack     bool   // see LocalSubscription.NoUnpack
	localSubject string // the subject that the receivers see, if an import changes it
}

// nextKey returns the group key of a subscription. resolve calls it once per subscription.
func (c *cache) nextKey(r *receiver, s *subscription, localSubject string) groupKey {
	if r.round != c.round {
		r.round, r.nth = c.round, 0
	}
	r.nth++
	return groupKey{r.nth, int32(len(s.sid)), !s.session.headers.Load(), s.session.responses.Load() != nil, s.noUnpack, localSubject}
}

// join adds a subscription to a group that is not yet complete.
func (c *cache) join(g *group, r *receiver, s *subscription) {
	if len(g.subs) == 1 {
		first := g.set.receivers[0]
		g.set = c.newSet()
		g.set.receivers = append(g.set.receivers, first)
	}
	g.set.receivers = append(g.set.receivers, r)
	g.subs = append(g.subs, s)
}

func (c *cache) newSet() *receiverSet {
	if n := len(c.spare); n > 0 {
		set := c.spare[n-1]
		c.spare = c.spare[:n-1]
		return set
	}
	return new(receiverSet)
}

// complete finishes a group of several clients. It interns the set, and records the subscription IDs if they
// differ.
func (c *cache) complete(g *group) {
	c.internSet(g)
	other := func(s *subscription) bool { return s.sid != g.subs[0].sid }
	if slices.ContainsFunc(g.subs, other) {
		g.sids = make([]byte, 0, len(g.subs)*int(g.sidLen))
		for _, r := range g.set.receivers {
			g.sids = append(g.sids, g.subs[r.slot].sid...)
		}
	}
}

// internSet replaces the group's set with the canonical one.
func (c *cache) internSet(g *group) {
	formed := g.set
	for i, r := range formed.receivers {
		r.slot = i
	}
	if g.set = c.intern(formed); g.set != formed {
		clear(formed.receivers)
		formed.receivers = formed.receivers[:0]
		c.spare = append(c.spare, formed)
	}
}

// sid returns the subscription ID of the set's ith receiver. g.sids must not be empty.
func (g *group) sid(i int) []byte {
	n := int(g.sidLen)
	return g.sids[i*n : (i+1)*n]
}

// intern returns the canonical set with these receivers in any order, so that subjects with the same
// receivers share a buffer. Each receiver's slot must be its index in set.
func (c *cache) intern(set *receiverSet) *receiverSet {
	var hash uint64
	for _, r := range set.receivers {
		hash += maphash.Comparable(c.seed, r.session.ID)
	}
	for _, known := range c.sets[hash] {
		if known.equals(set) {
			return known
		}
	}
	if c.sets == nil {
		c.sets = make(map[uint64][]*receiverSet)
	}
	c.sets[hash] = append(c.sets[hash], set)
	c.newSets++
	c.grow(setBytes + 8*int64(len(set.receivers)))
	return set
}

// equals reports whether two sets have the same receivers. Each slot must be the index in other.
func (set *receiverSet) equals(other *receiverSet) bool {
	if len(set.receivers) != len(other.receivers) {
		return false
	}
	for _, r := range set.receivers {
		if r.slot >= len(other.receivers) || other.receivers[r.slot] != r {
			return false
		}
	}
	return true
}

// allowResponses permits the receivers to publish to reply.
func (g *group) allowResponses(reply []byte) {
	now := time.Now()
	for _, s := range g.subs {
		if owes := s.session.responses.Load(); owes != nil {
			owes.Track(string(reply), now)
		}
	}
}

// count adds the batch's messages to the subscriptions. It appends the subscriptions that reach their limit
// to ended.
func (g *group) count(ended []*subscription) []*subscription {
	if !g.limited {
		for _, s := range g.subs {
			n := s.delivered.Add(g.rendered)
			if limit := s.limit.Load(); limit > 0 && n >= limit {
				ended = append(ended, s)
			}
		}
	}
	g.rendered = 0
	return ended
}

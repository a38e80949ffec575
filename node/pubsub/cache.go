package pubsub

import (
	"hash/maphash"
	"math/rand/v2"
	"sync/atomic"

	"shoal/node/pubsub/counters"
	"shoal/subjects"
)

// Estimated sizes of the objects in a cache, without their slices.
const (
	entryBytes    = 128
	groupBytes    = 192
	setBytes      = 192
	receiverBytes = 320
)

// Sizes of the table of subjects seen once. It grows with the number of subjects that a client publishes to.
// It is bounded because tens of thousands of entries do not fit the CPU's caches, and then the index is just
// as fast.
const (
	minSeen = 64
	maxSeen = 1024
)

// maxLinearSearch is the largest number of subscriptions or queue groups that are searched without a map.
const maxLinearSearch = 8

// entry lists the receivers of one subject.
type entry struct {
	subject    string
	stamp      subjects.Stamp
	groups     []*group
	queues     []queueGroup   // one member of each gets the message
	queueIndex map[string]int // indexes into queues by name; built on demand
	// peers lists the interested peers if a queue group has remote members, because a peer's line then
	// depends on the chosen members. Otherwise the peers are in groups.
	peers []*group
	// denied is set if the client may not publish to the subject.
	denied     bool
	used       bool        // looked up since the last sweep
	forwarding *forwarding // usually nil
	bytes      int64       // the size that is counted in cache.bytes
}

// pageKey selects a page by account. toPeers is set for messages that go on to peers although they came from
// a peer.
type pageKey struct {
	account *account
	toPeers bool
}

// page holds the entries for one pageKey.
type page struct {
	entries map[string]*entry
	last    *entry // the most recent hit
}

// cache maps subjects to receivers for one reader. A subject is admitted when it is seen for the second time,
// so one-shot inboxes leave nothing behind.
type cache struct {
	self  *Session
	batch *batch
	total *atomic.Int64 // the size of all caches of the broker

	pageKey // selects the current page
	index   *subjects.Index[*subscription]
	page
	routed    counters.Traffic // traffic with peers that is not yet added to the current account
	pages     map[pageKey]page
	receivers map[*Session]*receiver
	sets      map[uint64][]*receiverSet // sets of several receivers, by hash
	bytes     int64
	admitted  int // entries in all pages
	sweepAt   int // the number of entries that triggers the next sweep

	numClosed uint64 // sessions.numClosed at the last check for closed receivers
	newSets   int    // sets created since the last reset
	liveSets  int    // groups in the entries, an upper bound for the sets in use

	seed     maphash.Seed
	seen     []uint32 // hashes of subjects that were not admitted
	missed   int      // misses since seen last grew
	round    uint64   // counts the calls of resolve
	resolved uint64   // calls of resolve that are not yet in the statistics

	// transient is the entry for a subject that is not admitted. The next miss reuses it. Its groups live in
	// slab and prefixes until the batch ends.
	transient entry
	slab      []group
	slabUsed  int
	prefixes  []byte
	spare     []*receiverSet // reusable sets

	result subjects.Result[*subscription]
	byKey  map[groupKey]*group
	remote []*subscription // subscriptions of peers, collected by resolve
}

func (c *cache) init(self *Session, b *batch) {
	c.self, c.batch = self, b
	c.total, c.seed = &self.broker.cacheBytes, self.broker.seed
	c.account = self.account.Load()
	c.index = c.account.index
}

// useAccount selects the account for the following lookups.
func (c *cache) useAccount(a *account) { c.usePage(pageKey{account: a}) }

// useAccountForResponse is like useAccount, for a response from another account. The response goes to peers
// even if a peer sent it, because no peer has seen it in this account.
func (c *cache) useAccountForResponse(a *account) {
	c.usePage(pageKey{account: a, toPeers: c.self.isRoute})
}

func (c *cache) usePage(to pageKey) {
	if c.pageKey == to {
		return
	}
	c.account.routed.Take(&c.routed)
	if c.pages == nil {
		c.pages = make(map[pageKey]page)
	}
	c.pages[c.pageKey] = c.page
	c.pageKey, c.index, c.page = to, to.account.index, c.pages[to]
}

// lookup returns the receivers of subject. Unless the entry is admitted, it is valid only until the next
// call.
func (c *cache) lookup(subject []byte) *entry {
	e := c.last
	if e == nil || e.subject != string(subject) {
		if e = c.entries[string(subject)]; e == nil {
			return c.miss(subject)
		}
		c.last = e
	}
	if !e.used {
		e.used = true
	}
	if !c.index.Fresh(e.stamp) {
		c.resolve(e, subject, true)
	}
	return e
}

func (c *cache) miss(subject []byte) *entry {
	hash := uint32(maphash.Bytes(c.seed, subject)) | 1
	c.growSeen()
	seen := &c.seen[int(hash/2)%len(c.seen)]
	if *seen != hash {
		// Sometimes keep the old hash. Otherwise two alternating subjects with the same slot would evict each
		// other forever.
		if *seen == 0 || rand.Uint32()%8 > 0 {
			*seen = hash
		}
		c.resolve(&c.transient, subject, false)
		return &c.transient
	}
	*seen = 0
	e := &entry{subject: string(subject)}
	c.resolve(e, subject, true)
	if c.entries == nil {
		c.entries = make(map[string]*entry)
	}
	c.entries[e.subject] = e
	c.admitted++
	c.self.broker.cached.Add(1)
	c.liveSets += len(e.groups)
	c.last = e
	return e
}

// growSeen enlarges the table of subjects seen once when they evict each other before their second use.
func (c *cache) growSeen() {
	switch c.missed++; {
	case len(c.seen) == 0:
		c.seen = make([]uint32, minSeen)
	case c.missed > 8*len(c.seen) && len(c.seen) < maxSeen:
		c.seen = make([]uint32, 4*len(c.seen))
		c.grow(4 * int64(len(c.seen)))
		c.missed = 0
	}
}

// resolve fills e from the index.
func (c *cache) resolve(e *entry, subject []byte, admitted bool) {
	e.stamp = c.index.Stamp(subject)
	e.denied = c.isDenied(subject)
	e.forwarding = c.forwardingOf(subject)
	c.index.Match(subject, &c.result)
	e.groups, e.queues, e.peers = e.groups[:0], e.queues[:0], e.peers[:0]
	e.queueIndex = nil
	if admitted {
		e.groups, e.queues, e.peers = nil, nil, nil
	}
	c.remote = c.remote[:0]
	c.round++
	c.resolved++
	plain := c.result.Plain
	for _, s := range plain {
		if c.isExcluded(s, subject) {
			continue
		}
		if s.session.isRoute {
			c.remote = append(c.remote, s)
			continue
		}
		s, localSubject, ok := c.target(s, subject)
		if !ok {
			continue
		}
		if x, from := s.extras.Load(), c.self.route; x != nil && from != nil && x.fence.Blocks(&from.pings) {
			from.fenced = true
			continue
		}
		r := c.receiver(s.session)
		key, limited := c.nextKey(r, s, localSubject), s.limit.Load() > 0
		if !limited {
			if g := c.find(e, key, len(plain)); g != nil {
				c.join(g, r, s)
				continue
			}
		}
		g := c.clientGroup(subject, r, s, key, limited, admitted)
		e.groups = append(e.groups, g)
		if len(plain) > maxLinearSearch && !limited {
			if c.byKey == nil {
				c.byKey = make(map[groupKey]*group)
			}
			c.byKey[key] = g
		}
	}
	clear(c.byKey)
	for _, g := range e.groups {
		if len(g.subs) > 1 {
			c.complete(g)
		}
	}
	for i := range c.result.Queues {
		c.resolveQueue(e, subject, &c.result.Queues[i], admitted)
	}
	c.resolvePeers(e, subject, admitted)
	if admitted {
		before := e.bytes
		e.bytes = e.size()
		c.grow(e.bytes - before)
	}
}

// size estimates the memory that the entry takes.
func (e *entry) size() int64 {
	size := entryBytes + len(e.subject)
	for _, g := range e.groups {
		size += groupBytes + len(g.prefix) + 8*len(g.subs) + len(g.sids)
	}
	for _, q := range e.queues {
		size += len(q.members) * (groupBytes + len(q.members[0].prefix))
	}
	for _, g := range e.peers {
		size += groupBytes + cap(g.prefix) + cap(g.barePrefix)
	}
	return int64(size)
}

// isExcluded reports whether s must not get a message from the reader's connection. A message crosses only
// one route, so a peer's message goes only to clients unless it has changed accounts here. Route permissions
// and the echo option also apply.
func (c *cache) isExcluded(s *subscription, subject []byte) bool {
	if s.session.isRoute {
		return c.self.isRoute && !c.toPeers || s.isFiltered(subject)
	}
	return s.session == c.self && c.self.noEcho
}

// target returns the subscription that gets a message matched by s, which may be a shadow. If an import
// changes the subject, as is the new one. ok is false if the message is not delivered.
func (c *cache) target(s *subscription, subject []byte) (to *subscription, as string, ok bool) {
	x := s.extras.Load()
	if x == nil {
		return s, "", true
	}
	as, ok = x.deliveredSubject(string(subject))
	if x.origin != nil {
		s = x.origin
	}
	if as == string(subject) {
		as = ""
	}
	return s, as, ok
}

// isDenied reports whether the reader's client may not publish to subject.
func (c *cache) isDenied(subject []byte) bool {
	if isReservedSubject(subject) {
		return true
	}
	rules := c.self.rules.Load()
	return rules != nil && !rules.MayPublish(string(subject))
}

// find returns the group of e with that key, or nil. n is the number of subscriptions.
func (c *cache) find(e *entry, key groupKey, n int) *group {
	if n > maxLinearSearch {
		return c.byKey[key]
	}
	for _, g := range e.groups {
		if !g.limited && g.groupKey == key {
			return g
		}
	}
	return nil
}

func (c *cache) clientGroup(subject []byte, r *receiver, s *subscription, key groupKey, limited, admitted bool) *group {
	if key.localSubject != "" {
		subject = []byte(key.localSubject)
	}
	g := c.newGroup(len("HMSG ")+len(subject)+len(" ")+len(s.sid)+len(" "), r, s, admitted)
	g.prefix = append(g.prefix, "HMSG "...)
	g.prefix = append(g.prefix, subject...)
	g.prefix = append(g.prefix, ' ')
	g.prefix = append(g.prefix, s.sid...)
	g.prefix = append(g.prefix, ' ')
	g.barePrefix = g.prefix[1:]
	g.groupKey, g.limited = key, limited
	return g
}

// newGroup returns a group of one subscription, with room for a prefix of that size.
func (c *cache) newGroup(size int, r *receiver, s *subscription, admitted bool) *group {
	var g *group
	if admitted {
		g = &group{prefix: make([]byte, 0, size)}
	} else {
		if c.slabUsed == len(c.slab) {
			c.slab = make([]group, max(4, min(2*len(c.slab), 256)))
			c.slabUsed = 0
		}
		g = &c.slab[c.slabUsed]
		c.slabUsed++
		if cap(c.prefixes)-len(c.prefixes) < size {
			c.prefixes = make([]byte, 0, max(512, min(2*cap(c.prefixes), 16<<10), size))
		}
		at := len(c.prefixes)
		c.prefixes = c.prefixes[:at+size]
		*g = group{prefix: c.prefixes[at : at : at+size]}
	}
	g.set = &r.singleton
	g.one[0] = s
	g.subs = g.one[:]
	return g
}

func (c *cache) receiver(session *Session) *receiver {
	if session == c.self {
		return c.batch.self
	}
	r := c.receivers[session]
	if r == nil {
		r = newReceiver(session)
		if c.receivers == nil {
			c.receivers = make(map[*Session]*receiver)
		}
		c.receivers[session] = r
		c.grow(receiverBytes)
	}
	return r
}

func (c *cache) grow(n int64) {
	c.bytes += n
	c.total.Add(n)
}

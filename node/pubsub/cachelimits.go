package pubsub

import "shoal/subjects"

// Limits on the estimated size in bytes of one cache, and of all caches of a broker.
const (
	maxReaderCache = 32 << 20
	maxBrokerCache = 512 << 20
)

// maxUnswept is the number of entries above which unused ones are evicted. This many still fit the CPU's
// caches. Unused entries are common, because every multi-part response admits its inbox.
const maxUnswept = 4096

// endBatch frees the memory of transient entries. It resets the cache if it is too large or outdated.
func (c *cache) endBatch() {
	c.account.routed.Take(&c.routed)
	clear(c.slab[:c.slabUsed])
	c.slabUsed = 0
	c.prefixes = c.prefixes[:0]
	if c.admitted > max(c.sweepAt, maxUnswept) {
		c.sweep()
	}
	if c.bytes > maxReaderCache || c.bytes > 0 && (c.total.Load() > maxBrokerCache || c.checkOutdated()) {
		c.reset()
	}
}

// sweep evicts the entries that were not used since the last sweep. The next sweep runs when the number of
// entries has doubled, which keeps the cost per entry low.
func (c *cache) sweep() {
	c.last, c.liveSets = nil, 0
	c.sweepPage(c.page)
	for at, p := range c.pages {
		p.last = nil
		c.pages[at] = p
		if at != c.pageKey {
			c.sweepPage(p)
		}
	}
	c.sweepAt = 2 * c.admitted
}

func (c *cache) sweepPage(p page) {
	for subject, e := range p.entries {
		if e.used {
			e.used = false
			c.liveSets += len(e.groups)
			continue
		}
		delete(p.entries, subject)
		c.grow(-e.bytes)
		c.admitted--
		c.self.broker.cached.Add(-1)
	}
}

// checkOutdated reports whether the cache keeps many closed sessions or obsolete receiver sets in memory.
func (c *cache) checkOutdated() bool {
	const minChanges = 256
	if c.newSets > 2*c.liveSets+minChanges {
		return true
	}
	numClosed := c.self.broker.sessions.numClosed.Load()
	if numClosed-c.numClosed < minChanges {
		return false
	}
	c.numClosed = numClosed
	closed := 0
	for session := range c.receivers {
		if session.Ending() != nil {
			closed++
		}
	}
	return closed > len(c.receivers)/4
}

// reset empties the cache. It must not be called within a batch.
func (c *cache) reset() {
	c.total.Add(-c.bytes)
	c.self.broker.cached.Add(-int64(c.admitted))
	c.bytes, c.admitted, c.sweepAt, c.newSets, c.liveSets = 0, 0, 0, 0, 0
	c.page, c.pages, c.receivers, c.sets = page{}, nil, nil, nil
	c.seen, c.missed = nil, 0
	c.transient, c.spare = entry{}, nil
	c.result = subjects.Result[*subscription]{}
}

package auth

import (
	"cmp"
	"sync"
)

// generation is the default number of digests in each generation of a digestCache.
const generation = 4096

type digest [32]byte

// digestCache is a set that evicts entries that were not used recently. It holds at most two generations.
type digestCache struct {
	generation int // size of a generation; 0 means the default

	// mu guards the fields below.
	mu         sync.Mutex
	young, old map[digest]struct{}
}

func (c *digestCache) add(d digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keep(d)
}

func (c *digestCache) has(d digest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.young[d]; ok {
		return true
	}
	_, ok := c.old[d]
	if ok {
		c.keep(d)
	}
	return ok
}

func (c *digestCache) keep(d digest) {
	if len(c.young) >= cmp.Or(c.generation, generation) {
		c.old, c.young = c.young, nil
	}
	if c.young == nil {
		c.young = make(map[digest]struct{})
	}
	c.young[d] = struct{}{}
}

package membership

import (
	"context"
	"maps"
	"sync"
	"time"
)

// minTagsInterval is the minimum interval between broadcasts of changed tags. State changes are exempt.
const minTagsInterval = time.Second

// localTags holds the tags that this node announces.
type localTags struct {
	mu    sync.Mutex // guards the fields below, and writes to memberlist's record of this node
	tags  map[string]string
	dirty bool      // tags has changed since the last broadcast
	sent  time.Time // time of the last broadcast
}

// SetState announces this node's state. It reaches the other members within a few tenths of a second.
func (c *Cluster) SetState(ctx context.Context, s State) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := c.checkRunning(); err != nil {
		return err
	}
	c.tags.mu.Lock()
	c.tags.tags[tagState] = stateLetters[s : s+1]
	c.tags.tags[tagCluster] = encodeCluster(c.o.Cluster())
	c.broadcastTags(time.Now())
	c.tags.mu.Unlock()
	c.syncSoon()
	return nil
}

// SetTag announces a tag of this node. The key has 2 to 8 letters and the value at most 64 bytes. An empty
// value removes the tag. The latest tags are broadcast at most once per second.
func (c *Cluster) SetTag(key, value string) error {
	if err := c.checkRunning(); err != nil {
		return err
	}
	if err := checkTag(key, value); err != nil {
		return err
	}
	return c.setTags(map[string]string{key: value})
}

// setTags changes tags and broadcasts them as soon as minTagsInterval allows.
func (c *Cluster) setTags(change map[string]string) error {
	c.tags.mu.Lock()
	defer c.tags.mu.Unlock()
	next := maps.Clone(c.tags.tags)
	for k, v := range change {
		if v == "" {
			delete(next, k)
		} else {
			next[k] = v
		}
	}
	next[tagCluster] = encodeCluster(c.o.Cluster())
	if maps.Equal(next, c.tags.tags) {
		return nil
	}
	if err := checkTags(next, maxTagsSize); err != nil {
		return err
	}
	c.tags.tags, c.tags.dirty = next, true
	if now := time.Now(); now.Sub(c.tags.sent) >= minTagsInterval {
		c.broadcastTags(now)
	}
	return nil
}

// flushTags broadcasts delayed tag changes and any change of the cluster name.
func (c *Cluster) flushTags(now time.Time) {
	if err := c.setTags(nil); err != nil {
		c.o.Logger.Warn("Cannot announce the cluster name", "error", err)
	}
	c.tags.mu.Lock()
	defer c.tags.mu.Unlock()
	if c.tags.dirty && now.Sub(c.tags.sent) >= minTagsInterval {
		c.broadcastTags(now)
	}
}

// broadcastTags queues the tags for gossip. The caller holds tags.mu.
//
// It is a non-blocking form of serf's SetTags, which waits for all retransmissions and would delay the next
// caller by up to several seconds.
func (c *Cluster) broadcastTags(now time.Time) {
	c.conf.Tags = maps.Clone(c.tags.tags)
	_ = c.list.UpdateNode(time.Nanosecond) // the only possible error is the timeout
	c.tags.dirty, c.tags.sent = false, now
}

// syncSoon runs a full sync with two members after a short delay. In a large cluster a member occasionally
// misses a gossip message, and the sync helps to repair that.
func (c *Cluster) syncSoon() {
	c.spawn(func(ctx context.Context) {
		select {
		case <-ctx.Done():
		case <-time.After(300 * time.Millisecond):
			c.syncWithRandom(2)
		}
	})
}

// Snapshot is what the next process needs to continue as the same member. It meets the older record of that member at
// the others, and memberlist replaces it.
type Snapshot struct {
	// Gossip is the advertised address, and Members has those of the others that have not left.
	Gossip  string   `state:"1"`
	Members []string `state:"2"`
	// Tags has the time of the start and the state.
	Tags map[string]string `state:"3"`
}

// Snapshot describes this member for [Options.Predecessor].
func (c *Cluster) Snapshot() *Snapshot {
	s := &Snapshot{Gossip: c.o.Advertise.String()}
	for _, m := range c.Members() {
		if !m.Self && m.Liveness != Left {
			s.Members = append(s.Members, m.Gossip)
		}
	}
	c.tags.mu.Lock()
	defer c.tags.mu.Unlock()
	s.Tags = map[string]string{tagBoot: c.tags.tags[tagBoot], tagState: c.tags.tags[tagState]}
	return s
}

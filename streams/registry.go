package streams

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"shoal/streams/api"
	"shoal/streams/state"
)

// Usage is what the streams of an account take. Reserved bytes are the sum of max_bytes.
type Usage struct {
	Memory, Storage                 uint64
	ReservedMemory, ReservedStorage uint64
	Streams                         int
}

type streamName struct{ account, stream string }

// registry finds streams by name. The two local replicas share one, and each other replica has its own.
type registry struct {
	mu       sync.RWMutex                  // guards the maps; never held during I/O
	streams  map[string]map[string]*Stream // by account and name
	creating map[streamName]bool
	usage    [2]map[string]state.Usage // by api.Storage and account
}

func newRegistry() *registry {
	return &registry{streams: map[string]map[string]*Stream{}, creating: map[streamName]bool{}, usage: [2]map[string]state.Usage{{}, {}}}
}

// reserve claims a name while its stream is being created, and reports whether it was free.
func (c *registry) reserve(name streamName) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.creating[name] || c.streams[name.account][name.stream] != nil {
		return false
	}
	c.creating[name] = true
	return true
}

func (c *registry) unreserve(name streamName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.creating, name)
}

func (c *registry) add(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.streams[s.Account()] == nil {
		c.streams[s.Account()] = map[string]*Stream{}
	}
	c.streams[s.Account()][s.name] = s
}

func (c *registry) remove(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.streams[s.Account()], s.name); len(c.streams[s.Account()]) == 0 {
		delete(c.streams, s.Account())
	}
}

// copyUsage copies the usage of the listed accounts, and the total, from a replica's state.
func (c *registry) copyUsage(storage api.Storage, from *state.State, accounts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.usage[storage][""] = from.Usage("")
	for _, account := range accounts {
		c.usage[storage][account] = from.Usage(account)
	}
}

// Stream returns the named stream of the two local groups, or nil.
func (e *Engine) Stream(account, name string) *Stream { return e.local.find(account, name) }

func (c *registry) find(account, name string) *Stream {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.streams[account][name]
}

// Streams returns the streams of an account in the two local groups, sorted by name.
func (e *Engine) Streams(account string) []*Stream { return e.local.list(account) }

func (c *registry) list(account string) []*Stream {
	c.mu.RLock()
	all := slices.Collect(maps.Values(c.streams[account]))
	c.mu.RUnlock()
	slices.SortFunc(all, func(a, b *Stream) int { return strings.Compare(a.name, b.name) })
	return all
}

// Accounts returns the sorted names of the accounts that have streams in the two local groups.
func (e *Engine) Accounts() []string { return e.local.accounts() }

func (c *registry) accounts() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.streams))
}

// Usage returns the usage of an account in all replicas of this node, or the total for the empty name.
func (e *Engine) Usage(account string) (u Usage) {
	for _, r := range e.Replicas() {
		r.registry.addUsage(&u, r.storage, account)
	}
	return u
}

func (c *registry) addUsage(u *Usage, storage api.Storage, account string) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	more := c.usage[storage][account]
	if u.Streams += more.Streams; storage == api.StorageMemory {
		u.Memory, u.ReservedMemory = u.Memory+more.Bytes, u.ReservedMemory+more.Reserved
	} else {
		u.Storage, u.ReservedStorage = u.Storage+more.Bytes, u.ReservedStorage+more.Reserved
	}
}

// Stream returns the named stream of the replica, or nil.
func (r *Replica) Stream(account, name string) *Stream {
	if s := r.registry.find(account, name); s != nil && s.replica == r {
		return s
	}
	return nil
}

// Streams returns the streams of the replica, sorted by account and name.
func (r *Replica) Streams() (all []*Stream) {
	for _, account := range r.registry.accounts() {
		all = append(all, r.registry.list(account)...)
	}
	return slices.DeleteFunc(all, func(s *Stream) bool { return s.replica != r })
}

// Usage returns the usage of an account in the replica, or the total for the empty name.
func (r *Replica) Usage(account string) (u Usage) {
	r.registry.addUsage(&u, r.storage, account)
	return u
}

// Limit returns the last value of [Replica.SetLimit] that was applied, or -1.
func (r *Replica) Limit(account string) int64 {
	r.registry.mu.RLock()
	defer r.registry.mu.RUnlock()
	if u, ok := r.registry.usage[r.storage][account]; ok {
		return u.Limit
	}
	return -1
}

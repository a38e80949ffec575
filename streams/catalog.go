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

// catalog finds the streams of all replicas by name.
type catalog struct {
	mu       sync.RWMutex                  // guards the maps; never held during I/O
	streams  map[string]map[string]*Stream // by account and name
	creating map[streamName]bool
	usage    [2]map[string]state.Usage // by api.Storage and account
}

func newCatalog() *catalog {
	return &catalog{streams: map[string]map[string]*Stream{}, creating: map[streamName]bool{}, usage: [2]map[string]state.Usage{{}, {}}}
}

// reserve claims a name while its stream is being created, and reports whether it was free.
func (c *catalog) reserve(name streamName) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.creating[name] || c.streams[name.account][name.stream] != nil {
		return false
	}
	c.creating[name] = true
	return true
}

func (c *catalog) unreserve(name streamName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.creating, name)
}

func (c *catalog) add(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.streams[s.Account()] == nil {
		c.streams[s.Account()] = map[string]*Stream{}
	}
	c.streams[s.Account()][s.name] = s
}

func (c *catalog) remove(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.streams[s.Account()], s.name); len(c.streams[s.Account()]) == 0 {
		delete(c.streams, s.Account())
	}
}

// copyUsage copies the usage of the listed accounts, and the total, from a replica's state.
func (c *catalog) copyUsage(storage api.Storage, from *state.State, accounts []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.usage[storage][""] = from.Usage("")
	for _, account := range accounts {
		c.usage[storage][account] = from.Usage(account)
	}
}

// Stream returns the named stream, or nil.
func (e *Engine) Stream(account, name string) *Stream {
	e.catalog.mu.RLock()
	defer e.catalog.mu.RUnlock()
	return e.catalog.streams[account][name]
}

// Streams returns the streams of an account, sorted by name.
func (e *Engine) Streams(account string) []*Stream {
	e.catalog.mu.RLock()
	all := slices.Collect(maps.Values(e.catalog.streams[account]))
	e.catalog.mu.RUnlock()
	slices.SortFunc(all, func(a, b *Stream) int { return strings.Compare(a.name, b.name) })
	return all
}

// Accounts returns the sorted names of the accounts that have streams.
func (e *Engine) Accounts() []string {
	e.catalog.mu.RLock()
	defer e.catalog.mu.RUnlock()
	return slices.Sorted(maps.Keys(e.catalog.streams))
}

// Usage returns the usage of an account, or the total for the empty name.
func (e *Engine) Usage(account string) Usage {
	e.catalog.mu.RLock()
	defer e.catalog.mu.RUnlock()
	memory, file := e.catalog.usage[api.StorageMemory][account], e.catalog.usage[api.StorageFile][account]
	return Usage{memory.Bytes, file.Bytes, memory.Reserved, file.Reserved, memory.Streams + file.Streams}
}

package jetstream

import (
	"sync"

	"shoal/streams/catalog"
)

// changes collects the streams whose handle or record may have changed.
type changes struct {
	some chan struct{} // has an element while names is not empty

	mu      sync.Mutex // guards the rest
	names   map[catalog.Name]bool
	applied chan struct{}
}

func (q *changes) init() {
	q.some = make(chan struct{}, 1)
	q.take()
}

// add never blocks. The result is closed when the subscriptions of the stream are up to date.
func (q *changes) add(account, name string) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.names) == 0 {
		q.some <- struct{}{}
	}
	q.names[catalog.Name{Account: account, Stream: name}] = true
	return q.applied
}

func (q *changes) take() (names map[catalog.Name]bool, applied chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	names, applied = q.names, q.applied
	q.names, q.applied = make(map[catalog.Name]bool), make(chan struct{})
	return names, applied
}

// followChanges serves the streams that the node leads, until the service stops. It never waits for the disk.
func (c *clustered) followChanges() {
	created := make(map[catalog.Name]int64)
	for await(c.running, c.changes.some) {
		names, applied := c.changes.take()
		c.noteOrigins(names, created)
		if gained := c.compareHandles(names); len(gained) > 0 {
			// The routes may still hold publishes from an earlier subscription, which another leader has stored.
			// If a route does not answer in time, the new subscriptions are fenced against it.
			c.roundTrip("", "")
			c.lead(gained)
		}
		close(applied)
	}
}

// noteOrigins tells mirrors and sources about new and deleted streams. It keeps the known ones in created.
func (c *clustered) noteOrigins(names map[catalog.Name]bool, created map[catalog.Name]int64) {
	replaced := make(map[string][]string)
	for name := range names {
		before := created[name]
		delete(created, name)
		if record := c.cluster.Lookup(name.Account, name.Stream); record != nil && !record.Config.IsRestoring() {
			created[name] = record.Created.UnixNano()
		}
		if created[name] != before {
			replaced[name.Account] = append(replaced[name.Account], name.Stream)
		}
	}
	for account, list := range replaced {
		if a := c.account(account); a != nil {
			a.reconnectFollowers(list...)
		}
	}
}

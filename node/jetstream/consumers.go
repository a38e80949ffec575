package jetstream

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"

	"shoal/node/jetstream/consumer"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// streamConsumers is the table of a stream's consumers. Only the stream's lane changes it.
type streamConsumers struct {
	isLoaded   bool
	detached   []consumer.State // of the stream's predecessor, until its consumers resume
	unreadable map[string]bool  // stored consumers that could not be loaded

	mu      sync.RWMutex // guards the rest
	byName  map[string]*consumer.Consumer
	visible int // those that are not direct
}

// consumer returns the named consumer, or nil.
func (st *stream) consumer(name string) *consumer.Consumer {
	st.consumers.mu.RLock()
	defer st.consumers.mu.RUnlock()
	return st.consumers.byName[name]
}

// consumerCount returns the length of consumerList.
func (st *stream) consumerCount() int {
	st.consumers.mu.RLock()
	defer st.consumers.mu.RUnlock()
	return st.consumers.visible
}

// minDirectLimit is the number of direct consumers that a stream may have even if max_consumers is lower. They are
// counted separately, because a low limit must not lock out mirrors and sources.
const minDirectLimit = 1000

// isFull reports whether max_consumers forbids another consumer of the given kind.
func (t *streamConsumers) isFull(limit int, direct bool) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if direct {
		return len(t.byName)-t.visible >= max(limit, minDirectLimit)
	}
	return t.visible >= limit
}

// allConsumers returns the consumers, sorted by name.
func (st *stream) allConsumers() []*consumer.Consumer {
	st.consumers.mu.RLock()
	list := slices.Collect(maps.Values(st.consumers.byName))
	st.consumers.mu.RUnlock()
	slices.SortFunc(list, func(a, b *consumer.Consumer) int { return cmp.Compare(a.Name(), b.Name()) })
	return list
}

// consumerList returns the consumers that clients see, sorted by name.
func (st *stream) consumerList() []*consumer.Consumer {
	return slices.DeleteFunc(st.allConsumers(), func(c *consumer.Consumer) bool { return c.Config().Direct })
}

// directConsumers returns the hidden consumers of mirrors and sources, sorted by name.
func (st *stream) directConsumers() []*consumer.Consumer {
	return slices.DeleteFunc(st.allConsumers(), func(c *consumer.Consumer) bool { return !c.Config().Direct })
}

func (st *stream) consumerConfigs() map[string]*api.ConsumerConfig {
	configs := make(map[string]*api.ConsumerConfig)
	for _, c := range st.consumerList() {
		configs[c.Name()] = c.Config()
	}
	return configs
}

func (t *streamConsumers) add(c *consumer.Consumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byName == nil {
		t.byName = make(map[string]*consumer.Consumer)
	}
	if t.byName[c.Name()] = c; !c.Config().Direct {
		t.visible++
	}
}

func (t *streamConsumers) remove(c *consumer.Consumer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if delete(t.byName, c.Name()); !c.Config().Direct {
		t.visible--
	}
}

// storedConsumers returns the consumers that clients see, as the replica has them.
func (st *stream) storedConsumers() []streams.Consumer {
	return slices.DeleteFunc(st.Consumers(), func(c streams.Consumer) bool { return c.Config.Direct })
}

// startConsumers loads the stored consumers, and reports whether all are running. A further call tries the others
// again.
func (st *stream) startConsumers() bool {
	a, t := st.account, &st.consumers
	if t.isLoaded && len(t.unreadable) == 0 {
		return true
	}
	unreadable, list, detached := make(map[string]bool), st.Consumers(), make(map[string]*consumer.State)
	for i, state := range t.detached {
		if detached[state.Name] = &t.detached[i]; state.Unstored != nil {
			list = append(list, streams.Consumer{Name: state.Name})
		}
	}
	for _, stored := range list {
		if t.isLoaded && !t.unreadable[stored.Name] {
			continue
		}
		if c, err := a.consumers.Load(st.Stream, stored, detached[stored.Name]); err == nil {
			t.add(c)
		} else if unreadable[stored.Name] = true; !t.isLoaded && !errors.Is(err, streams.ErrClosed) {
			a.service.log.Error("A consumer is kept but not served, because its stream cannot be read",
				"account", a.name, "stream", st.Name(), "consumer", stored.Name, "error", err)
		}
	}
	t.isLoaded, t.unreadable = true, unreadable
	return len(unreadable) == 0
}

// storeConsumers makes the engine know all consumers, before the retention or another node depends on them.
func (st *stream) storeConsumers() *api.Error {
	if st.isReplicated() {
		return nil // they are stored from the start
	}
	list := st.allConsumers()
	errs := make([]*api.Error, len(list))
	var storing sync.WaitGroup
	for i, c := range list {
		storing.Go(func() { errs[i] = c.Store() }) // they share a sync
	}
	storing.Wait()
	return cmp.Or(errs...)
}

// skipPurged moves the consumers to the first message that a purge has left.
func (st *stream) skipPurged() {
	first := st.State().FirstSeq
	for _, c := range st.allConsumers() {
		c.SkipPurged(first)
	}
}

// addConsumer creates a consumer with an unused name and a prepared configuration. The caller starts it.
func (st *stream) addConsumer(from streams.Consumer) (*consumer.Consumer, *api.Error) {
	c, err := st.account.consumers.Create(st.Stream, from)
	if err == nil {
		st.consumers.add(c)
	}
	return c, err
}

func (st *stream) removeConsumer(c *consumer.Consumer) *api.Error {
	err := c.Delete()
	if err == nil {
		st.consumers.remove(c)
		c.Close(consumer.Deleted)
	}
	return err
}

// consumerHost implements [consumer.Host].
type consumerHost struct{ *account }

func (h consumerHost) Domain() (string, bool) {
	o := h.service.options()
	return o.Domain, o.AckV2
}

func (h consumerHost) Replicas(stream string) *api.ClusterInfo {
	return h.service.mode.replicas(h.account, stream)
}

func (h consumerHost) Send(messages ...pubsub.Message) { h.service.send(h.acks, messages...) }

func (h consumerHost) Event(subject, kind string, fields func() any) {
	if h.out.HasInterest(subject) {
		h.service.publishEvent(h.out, subject, kind, fields())
	}
}

func (h consumerHost) Inactive(c *consumer.Consumer) {
	name := c.Stream().Name()
	h.lanes.add(laneKey{laneCalls, name}, job{run: func(*outbox) {
		if st := h.stream(name); st != nil && st.consumer(c.Name()) == c && c.IsInactive() {
			st.removeConsumer(c) // after a failure, the consumer asks again
		}
	}})
}

func (h consumerHost) Releasing(name string) {
	if st := h.stream(name); st != nil {
		st.unacked.Add(1)
	}
}

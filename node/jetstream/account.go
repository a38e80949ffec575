package jetstream

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/fastbatch"
	"shoal/node/jetstream/intake"
	"shoal/node/jetstream/pulls"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// account serves the streams of one account.
type account struct {
	service       *Service
	name          string
	currentLimits atomic.Pointer[api.AccountLimits]
	imports       atomic.Pointer[[]string] // patterns of the services that the account imports

	intake    *intake.Intake
	api       *intake.Listener // nil while the streams are detached; belongs to Run
	detached  sync.Map         // has a *suspension.Stream for each name that is about to be served again
	subjects  subjectLock
	lanes     lanes
	out       *pubsub.Local // sends responses and advisories
	acks      *pubsub.Local // sends for the engine's goroutines, which must not wait behind a large response
	publisher *streams.Publisher
	fast      *fastbatch.Batches
	requests  requestCounts
	consumers accountConsumers
	transfers transfers
	outbound  outbound    // only in a cluster
	pulls     pulls.Table // only in a cluster

	mu      sync.RWMutex // guards the rest
	streams map[string]*stream
	copying map[*stream]bool // those that have a mirror or sources
}

func (s *Service) startAccount(o *pubsub.AccountOptions, limits api.AccountLimits) (err error) {
	name := o.Name
	a := &account{service: s, name: name, streams: make(map[string]*stream), copying: make(map[*stream]bool)}
	a.configure(o, limits)
	a.lanes.account, a.fast = a, fastbatch.New(s.engine, batchHost{a})
	a.publisher = s.engine.NewPublisher(a.acknowledge)
	defer func() {
		if err != nil {
			a.close()
		}
	}()
	if a.out, err = s.broker.NewLocal(pubsub.LocalOptions{Account: name}); err != nil {
		return err
	}
	if a.acks, err = s.broker.NewLocal(pubsub.LocalOptions{Account: name}); err != nil {
		return err
	}
	if err := a.openIntake(); err != nil {
		return err
	}
	a.consumers.Account = s.consumers.NewAccount(name, consumerHost{a})
	a.intake.AfterBatch(func() {
		a.publisher.Flush()
		a.consumers.flush()
	})
	s.setAccount(name, a)
	s.mode.startAccount(a)
	return nil
}

// stop ends all work. Publishes that are in the engine's queue are still acknowledged until close.
func (a *account) stop() {
	a.service.mode.stopAccount(a)
	a.transfers.stop()
	a.lanes.wait()
	a.fast.Stop()
	for _, st := range a.streamList() {
		st.stopSources(false)
	}
	for _, st := range a.streamList() {
		st.stop(consumer.Shutdown)
	}
}

func (a *account) close() {
	for _, l := range []*pubsub.Local{a.out, a.acks} {
		if l != nil {
			l.Close()
		}
	}
}

func (a *account) limits() api.AccountLimits { return *a.currentLimits.Load() }

// isImported reports whether a request also goes to another account, which may have a responder for it.
func (a *account) isImported(subject string) bool { return api.Overlap(*a.imports.Load(), subject) }

func (a *account) configure(o *pubsub.AccountOptions, limits api.AccountLimits) {
	a.currentLimits.Store(&limits)
	a.imports.Store(new(importedServices(o)))
}

func (a *account) configLimits() api.Limits {
	return api.Limits{Server: a.service.options().Limits, Account: a.limits(), Clustered: a.service.Cluster() != nil}
}

// stream returns the named stream, or nil.
func (a *account) stream(name string) *stream {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.streams[name]
}

// streamList returns the streams, sorted by name.
func (a *account) streamList() []*stream {
	a.mu.RLock()
	defer a.mu.RUnlock()
	list := make([]*stream, 0, len(a.streams))
	for _, name := range slices.Sorted(maps.Keys(a.streams)) {
		list = append(list, a.streams[name])
	}
	return list
}

// copyingStreams returns the streams that have a mirror or sources.
func (a *account) copyingStreams() []*stream {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return slices.Collect(maps.Keys(a.copying))
}

func (a *account) setCopying(st *stream, isCopying bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.copying, st); isCopying {
		a.copying[st] = true
	}
}

// setStream makes a stream visible to clients.
func (a *account) setStream(st *stream) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.streams[st.Name()] = st
}

// removeStream hides a stream, and reports whether it was visible.
func (a *account) removeStream(st *stream) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.streams[st.Name()] != st {
		return false
	}
	delete(a.streams, st.Name())
	return true
}

// info describes the part of the account that this node stores and serves.
func (a *account) info() api.AccountInfo {
	info := a.infoWith(a.service.engine.Usage(a.name))
	info.API = a.requests.stats()
	for _, st := range a.streamList() {
		info.Streams++
		info.Consumers += st.consumerCount()
	}
	return info
}

func (a *account) infoWith(usage streams.Usage) api.AccountInfo {
	return api.AccountInfo{
		Memory:          usage.Memory,
		Storage:         usage.Storage,
		ReservedMemory:  usage.ReservedMemory,
		ReservedStorage: usage.ReservedStorage,
		Limits:          a.limits(),
		Domain:          a.service.options().Domain,
	}
}

// send publishes messages as one batch. An invalid message is left out, so that one client's odd reply subject
// does not cost the others their responses.
func (s *Service) send(l *pubsub.Local, messages ...pubsub.Message) {
	if len(messages) == 0 {
		return
	}
	switch _, err := l.Publish(messages...); {
	case err == nil || errors.Is(err, pubsub.ErrClosed):
	case len(messages) == 1:
		s.log.Debug("Cannot send a JetStream message", "error", err)
	default:
		for _, m := range messages {
			s.send(l, m)
		}
	}
}

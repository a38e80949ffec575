package jetstream

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// stream connects a stream of the engine to the broker. The methods that change it run in its lane, or before
// clients can see it.
type stream struct {
	*streams.Stream
	account *account
	sids    map[string]string // subscription IDs by subject

	// unacked counts the publishes that get no acknowledgement. settled is the count up to which they are applied.
	unacked, settled atomic.Uint64
	republishing     atomic.Pointer[republishing]

	consumers streamConsumers
	sources   streamSources
}

// start makes a new stream available to clients.
func (st *stream) start() {
	st.serve()
	st.reconnectFollowers()
	st.startSources()
	st.adviseAction("CREATED", "create")
}

func (st *stream) serve() {
	st.startConsumers()
	st.account.setStream(st.Name(), st)
	st.listen(st.Config().Subjects)
}

// listen subscribes to exactly the given subjects. It unsubscribes first, so that no message is stored twice.
func (st *stream) listen(list []string) {
	sids := make(map[string]string, len(list))
	for _, subject := range list {
		sids[subject] = st.sids[subject]
	}
	for subject, sid := range st.sids {
		if sids[subject] == "" {
			st.account.intake.unsubscribe(sid)
		}
	}
	for subject, sid := range sids {
		if sid == "" {
			sids[subject] = st.account.intake.subscribe(subject, st)
		}
	}
	st.sids = sids
}

// update replaces the configuration with a prepared one.
func (st *stream) update(config *api.StreamConfig) *api.Error {
	old := st.Config()
	if err := config.CheckUpdate(old); err != nil {
		return err
	}
	if config.ConsumerLimits != old.ConsumerLimits {
		if err := config.ConsumerLimits.Check(st.consumerConfigs()); err != nil {
			return err
		}
	}
	if config.Retention != old.Retention {
		if err := st.storeConsumers(); err != nil {
			return err
		}
	}
	if err := st.storeConfig(config); err != nil {
		return err
	}
	st.updateSources(old)
	st.adviseAction("UPDATED", "modify")
	return nil
}

// remove deletes the stream, whether or not it has started.
func (st *stream) remove() *api.Error {
	subscribed := slices.Collect(maps.Keys(st.sids))
	st.listen(nil)
	if result := streams.Wait(st.Delete); result.Err != nil {
		st.listen(subscribed)
		return result.Err
	}
	if st.account.stream(st.Name()) == st {
		st.account.setStream(st.Name(), nil)
		st.stopSources(true)
		st.reconnectFollowers()
		st.stopConsumers(true)
		st.adviseAction("DELETED", "delete")
	}
	return nil
}

// settle waits for the earlier publishes that get no acknowledgement. A client has no other way to wait for them,
// and expects its next request to see them.
func (st *stream) settle() {
	if n := st.unacked.Load(); st.settled.Load() < n {
		streams.Wait(st.Barrier)
		st.settled.Store(n)
	}
}

func (st *stream) info() *api.StreamInfo {
	s := st.account.service
	info := &api.StreamInfo{
		Config:    *st.Config().Reported(),
		Created:   st.Created().UTC(),
		State:     st.State(),
		Domain:    s.options().Domain,
		Cluster:   s.cluster(),
		Timestamp: time.Now().UTC(),
	}
	info.State.Consumers = st.consumerCount()
	info.Mirror, info.Sources = st.sourceInfos()
	return info
}

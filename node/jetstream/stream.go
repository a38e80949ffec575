package jetstream

import (
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/intake"
	"shoal/streams"
	"shoal/streams/api"
)

// stream connects a stream of the engine to the broker. The methods that change it run in its lane, or before
// clients can see it.
type stream struct {
	*streams.Stream
	account       *account
	listening     sync.Once // sets subscriptions
	subscriptions *intake.Listener

	// In a cluster, a stream is served for one leadership. It takes publishes at once, and other messages while it is
	// open. isOpen and isShut change only in the intake.
	since          time.Time
	loaded         chan struct{} // closed when the consumers are loaded
	isOpen, isShut atomic.Bool
	isStopped      bool
	isDeleting     atomic.Bool // the lane has a request to delete the stream
	isFilling      atomic.Bool // this node receives the archive for a restore

	// unacked counts the publishes that get no acknowledgement. settled is the count up to which they are applied.
	unacked, settled atomic.Uint64
	republishing     atomic.Pointer[republishing]

	consumers streamConsumers
	sources   streamSources
}

// open lets requests and acknowledgements in, unless the stream is shut.
func (st *stream) open() { st.account.intake.With(func() { st.isOpen.Store(!st.isShut.Load()) }) }

// shut lets no further request or acknowledgement in. The earlier ones are in their queues.
func (st *stream) shut() {
	st.account.intake.With(func() {
		st.isShut.Store(true)
		st.isOpen.Store(false)
	})
}

// stop ends the sources and the consumers, once.
func (st *stream) stop(reason consumer.Ending) {
	if st.isStopped {
		return
	}
	st.isStopped = true
	st.stopSources(reason == consumer.Deleted)
	for _, c := range st.allConsumers() {
		st.consumers.remove(c)
		c.Close(reason)
	}
	if reason == consumer.Deleted && !st.Config().IsRestoring() {
		st.adviseAction("DELETED", "delete")
	}
}

func (st *stream) isReplicated() bool { return st.Replica().Group() > streams.FileGroup }

// isCurrent reports whether the replica still has the stream under this handle.
func (st *stream) isCurrent() bool { return st.Replica().Stream(st.Account(), st.Name()) == st.Stream }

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
	if err := st.account.service.mode.storeConfig(st, config); err != nil {
		return err
	}
	st.updateSources()
	st.adviseAction("UPDATED", "modify")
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
		Cluster:   s.mode.replicas(st.account, st.Name()),
		Timestamp: time.Now().UTC(),
	}
	if info.State.Consumers = st.consumerCount(); !st.isOpen.Load() {
		info.State.Consumers = st.ConsumerCount()
	}
	info.Mirror, info.Sources = st.sourceInfos()
	return info
}

// infoWithLeader is info, but names a leader even on a single node.
func (st *stream) infoWithLeader() *api.StreamInfo {
	info := st.info()
	if info.Cluster == nil {
		info.Cluster = &api.ClusterInfo{Leader: st.account.service.host.Name()}
	}
	return info
}

package consumer

import (
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// Name returns the consumer's name.
func (c *Consumer) Name() string { return c.name }

// Stream returns the consumer's stream.
func (c *Consumer) Stream() *streams.Stream { return c.stream }

// Config returns the current configuration, which must not be modified. It never blocks.
func (c *Consumer) Config() *api.ConsumerConfig { return c.current.Load() }

// Stored returns the consumer with its current position, in the form in which streams store it.
func (c *Consumer) Stored() streams.Consumer {
	stored := streams.Consumer{Name: c.name, Config: c.Config(), Created: c.created}
	c.do(func(t *turn) { stored.Position = t.export() })
	return stored
}

// Info describes the consumer for the API. The numbers of a closed consumer are zero.
func (c *Consumer) Info() *api.ConsumerInfo {
	info := c.newInfo()
	c.do(func(t *turn) {
		if len(t.pull.waiting) > 0 {
			t.serve() // a client expects to see the effect of its earlier requests
		}
		t.describe(info)
	})
	return info
}

func (c *Consumer) newInfo() *api.ConsumerInfo {
	nodes := c.account.host.Replicas(c.stream.Name())
	if n := c.Config().Replicas; n > 0 && nodes != nil { // clients expect as many as they have asked for
		nodes.Replicas = nodes.Replicas[:min(n-1, len(nodes.Replicas))]
	}
	return &api.ConsumerInfo{
		Stream: c.stream.Name(), Name: c.name, Created: c.created.UTC(), Config: c.Config().Reported(),
		Cluster: nodes, Timestamp: time.Now().UTC(),
	}
}

func (t *turn) describe(info *api.ConsumerInfo) {
	pool := t.account.pool
	t.dropAbandoned()
	info.Delivered = api.SequenceInfo{Consumer: t.delivered.Consumer, Stream: t.delivered.Stream, LastActive: pool.wallTime(t.activity.lastDelivery)}
	info.AckFloor = api.SequenceInfo{Consumer: t.ackFloor.Consumer, Stream: t.ackFloor.Stream, LastActive: pool.wallTime(t.activity.lastAck)}
	info.NumAckPending, info.NumRedelivered = t.unacked.len(), t.redelivered
	info.NumWaiting, info.NumPending = len(t.pull.waiting), t.unread()
	info.Paused, info.PauseRemaining = t.paused, pauseRemaining(t.config)
	if t.push != nil {
		t.checkBound()
		info.PushBound = t.push.bound
	}
	if len(t.config.PriorityGroups) > 0 {
		group := api.PriorityGroupInfo{Group: t.config.PriorityGroups[0]}
		if p := t.pull.pin; p != nil {
			group.PinnedID, group.PinnedTime = p.id, *pool.wallTime(p.since)
		}
		info.PriorityGroups = []api.PriorityGroupInfo{group}
	}
}

// Stats describes a consumer for monitoring.
type Stats struct {
	// Pending is the number of messages that were never delivered.
	Pending uint64
	// AckPending and Redelivered count unacknowledged messages. Waiting counts pull requests.
	AckPending, Redelivered, Waiting int
	Delivered, AckFloor              streams.SeqPair
	// These count since the node started. Deliveries includes Redeliveries, and Acks includes terminations.
	Deliveries, Redeliveries, Acks uint64
	// OldestUnacked is when the oldest message was stored that waits for its delivery or its acknowledgement. It is
	// zero if there is none.
	OldestUnacked time.Time
	// LastActive is the time of the last delivery or acknowledgement, or zero.
	LastActive time.Time
	// Bound is set if the deliver subject has a subscriber.
	Paused, Bound bool
}

// Stats returns the statistics, which are zero after Close. It may read one message.
func (c *Consumer) Stats() (s Stats) {
	c.do(func(t *turn) {
		a := &t.activity
		s = Stats{
			Pending: t.unread(), AckPending: t.unacked.len(), Redelivered: t.redelivered, Waiting: len(t.pull.waiting),
			Delivered: t.delivered, AckFloor: t.ackFloor,
			Deliveries: a.deliveries, Redeliveries: a.redeliveries, Acks: a.acks,
			Paused: t.paused, Bound: t.push != nil && t.push.bound,
		}
		if at := t.account.pool.wallTime(max(a.lastDelivery, a.lastAck)); at != nil {
			s.LastActive = *at
		}
		if e := t.unacked.first(); e != nil {
			s.OldestUnacked = t.oldestFrom(e.seq, nil)
		} else if s.Pending > 0 {
			s.OldestUnacked = t.oldestFrom(t.delivered.Stream+1, t.config.Filters())
		}
	})
	return s
}

// oldestFrom returns the time of the first matching message from seq on, or zero if it cannot be read.
func (t *turn) oldestFrom(seq uint64, filters []string) time.Time {
	a := &t.activity
	if a.oldestSeq >= seq {
		if missing, err := t.stream.Missing([]uint64{a.oldestSeq}); err == nil && len(missing) == 0 {
			return time.Unix(0, a.oldestTime)
		}
	}
	if t.stream.Read(&t.batch, filters, seq, 1, 0) != nil || len(t.batch.Msgs) == 0 {
		return time.Time{}
	}
	a.oldestSeq, a.oldestTime = t.batch.Msgs[0].Seq, t.batch.Msgs[0].Time
	return time.Unix(0, a.oldestTime)
}

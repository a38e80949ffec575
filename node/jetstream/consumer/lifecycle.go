package consumer

import (
	"slices"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// Load returns a consumer that the stream has stored. It is started.
//
// If detached is not nil, Load continues that consumer, which need not be stored. It delivers nothing until Resume, so
// that the acknowledgements that have waited meanwhile are in time.
func (a *Account) Load(s *streams.Stream, from streams.Consumer, detached *State) (*Consumer, error) {
	if detached != nil {
		return a.attach(s, from, detached)
	}
	c, err := a.open(s, from, true, true)
	if err == nil && (from.Config.DeliverSubject != "" || from.Config.InactiveThreshold > 0 || from.Config.PauseUntil != nil || len(from.Position.Pending) > 0) {
		c.Wake()
	}
	return c, err
}

// Create returns a new consumer with a prepared configuration. It delivers nothing until Start. A consumer that
// neither survives a restart nor affects the retention is not stored, so a watch of a bucket needs no sync. A
// replicated stream stores all consumers for its next leader.
func (a *Account) Create(s *streams.Stream, from streams.Consumer) (*Consumer, *api.Error) {
	c, err := a.open(s, from, false, false)
	if err != nil {
		return nil, api.CodeConsumerCreateFailed.Err(err)
	}
	if from.Position.LastPerSubjectUpTo > 0 && from.Position.Delivered.Consumer == 0 {
		c.do((*turn).skipToFirst)
	}
	if !from.Config.MemoryStorage && !from.Config.Direct || s.Config().Retention != api.RetentionLimits || s.Replica().Group() > streams.FileGroup {
		if err := c.Store(); err != nil {
			c.Close(Shutdown)
			return nil, err
		}
	}
	return c, nil
}

// skipToFirst moves a new consumer to just before its first message.
func (t *turn) skipToFirst() {
	if _, err := t.cursor.Read(&t.batch, 1, 0); err == nil && len(t.batch.Msgs) > 0 {
		t.rewind = t.batch.Msgs[0].Seq
		t.delivered.Stream, t.ackFloor.Stream = t.rewind-1, t.rewind-1
		t.seekBack()
	}
}

func (a *Account) open(s *streams.Stream, from streams.Consumer, stored, started bool) (_ *Consumer, err error) {
	config, now := from.Config, a.pool.now()
	c := &Consumer{account: a, stream: s, name: from.Name, created: from.Created, started: started, stored: stored}
	c.mu.Lock() // the cursor may wake it
	defer c.mu.Unlock()
	c.current.Store(config)
	c.load(from.Position, now)
	if c.cursor, err = c.newCursor(config, c.delivered.Stream); err != nil {
		return nil, err
	}
	c.paused, c.activity.last = pauseRemaining(config) > 0, now
	if config.ReplayPolicy == api.ReplayOriginal {
		c.pace.replayUpTo = s.State().LastSeq
	}
	if config.DeliverSubject != "" {
		c.push = new(pushState)
		a.watch(config.DeliverSubject, c)
	}
	return c, nil
}

// Start announces a new consumer and begins to deliver.
func (c *Consumer) Start() {
	c.do(func(t *turn) {
		if t.started, t.activity.last = true, t.now; t.push == nil {
			t.activity.last = t.now.add(firstPullGrace)
		} else if t.cursor.Pending() > maxEagerBacklog {
			t.pace.notBefore = t.now.add(backlogDelay)
		}
		t.advise("CREATED", "consumer_action", fields{"action": "create"})
		if t.paused {
			t.advisePause()
		}
		t.serve()
	})
}

// commit runs propose in a turn, and waits outside of the turn until it has called done.
func (c *Consumer) commit(propose func(t *turn, done func(streams.Result))) *api.Error {
	results := make(chan streams.Result, 1)
	if !c.do(func(t *turn) { propose(t, func(r streams.Result) { results <- r }) }) {
		return api.CodeConsumerNotFound.Err()
	}
	return (<-results).Err
}

// Store makes the stream keep the consumer's position from now on.
func (c *Consumer) Store() *api.Error {
	err := c.commit(func(t *turn, done func(streams.Result)) {
		if t.stored {
			done(streams.Result{})
			return
		}
		t.stored = true
		t.stream.PutConsumer(t.name, t.config, t.created, t.export(), done)
	})
	if err != nil {
		c.do(func(t *turn) { t.stored = false })
	}
	return err
}

// Update replaces the configuration with one that has passed [api.ConsumerConfig.CheckUpdate].
func (c *Consumer) Update(config *api.ConsumerConfig) *api.Error {
	var cursor *streams.Cursor
	err := c.commit(func(t *turn, done func(streams.Result)) {
		if config.DeliverSubject != t.config.DeliverSubject && t.checkBound() != pubsub.ReachNone {
			done(streams.Result{Err: api.CodeConsumerNameInUse.Err()})
			return
		}
		var err error
		if t.out.Flush(); !slices.Equal(config.Filters(), t.config.Filters()) {
			t.passFiltered()
			cursor, err = t.newCursor(config, t.lastSeen())
		}
		switch {
		case err != nil:
			done(streams.Result{Err: api.CodeConsumerCreateFailed.Err(err)})
		case t.stored:
			t.stream.PutConsumer(t.name, config, t.created, streams.Position{}, done)
		default:
			done(streams.Result{})
		}
	})
	if (err != nil || !c.do(func(t *turn) { t.configure(config, cursor) })) && cursor != nil {
		cursor.Close()
	}
	return err
}

// configure applies a stored configuration. cursor is nil unless the filters have changed.
func (t *turn) configure(config *api.ConsumerConfig, cursor *streams.Cursor) {
	old := t.config
	t.config = config
	t.current.Store(config)
	if cursor != nil {
		t.replaceCursor(cursor)
	}
	if config.DeliverSubject != old.DeliverSubject {
		t.account.watch(config.DeliverSubject, t.Consumer)
		t.account.unwatch(old.DeliverSubject, t.Consumer)
		*t.push = pushState{}
		for e := range t.unacked.all() { // their receiver is gone
			e.since = t.now.add(-t.ackWait(e))
		}
	}
	if config.MaxDeliver != old.MaxDeliver {
		t.forgetOverdue()
	}
	if config.PriorityPolicy != api.PriorityPinnedClient {
		t.pull.pin = nil
	}
	if config.RateLimit != old.RateLimit {
		t.pace.notBefore, t.pace.paidUntil = 0, 0
	}
	if config.PauseUntil != old.PauseUntil {
		t.paused = pauseRemaining(config) > 0
		t.advisePause()
	}
	t.nextOverdue, t.activity.last = 0, t.now
	t.wakeBy(t.now)
}

// replaceCursor continues with another cursor, behind the last message that the consumer has seen.
func (t *turn) replaceCursor(cursor *streams.Cursor) {
	t.out.Flush()
	t.cursor.Close()
	t.cursor, t.rewind = cursor, t.lastSeen()+1
	t.mayHaveLost, t.activity.oldestSeq = true, 0
	t.seekBack()
}

// Reset forgets all deliveries and continues at seq, or behind the ack floor if seq is 0. Once that is stored, and
// before the next delivery, it calls respond with the new state.
func (c *Consumer) Reset(seq uint64, respond func(*api.ConsumerInfo)) *api.Error {
	c.suspend()
	info := c.newInfo()
	err := c.commit(func(t *turn, done func(streams.Result)) {
		start := streams.SeqPair{Stream: seq - 1}
		if seq == 0 {
			start.Stream = t.ackFloor.Stream
		}
		t.report(nil)
		t.out.Flush()
		cursor, err := t.newCursor(t.config, start.Stream)
		if err != nil {
			done(streams.Result{Err: api.CodeResetInvalid.Err(err)})
			return
		}
		t.position = position{delivered: start, ackFloor: start, lastPerSubjectUpTo: t.lastPerSubjectUpTo}
		t.replaceCursor(cursor)
		t.pace, t.activity.lastDelivery, t.activity.lastAck = pace{replayUpTo: t.pace.replayUpTo}, 0, 0
		if t.push != nil {
			*t.push = pushState{}
		}
		t.started, t.progress.Reset = false, true
		t.describe(info)
		t.report(done)
	})
	if err == nil {
		respond(info)
	}
	c.Resume()
	return err
}

// Reattach is Update and Reset for a mirror or source that has come back. It has stored the messages before the start
// sequence of its configuration.
func (c *Consumer) Reattach(config *api.ConsumerConfig, respond func(*api.ConsumerInfo)) *api.Error {
	c.suspend()
	defer c.Resume()
	if err := c.Update(config); err != nil {
		return err
	}
	if config.OptStartSeq > 0 {
		c.do(func(t *turn) { t.acknowledge(delivery{seq: min(config.OptStartSeq-1, t.delivered.Stream)}, false) })
	}
	return c.Reset(config.OptStartSeq, respond)
}

// Resume lets the consumer deliver again.
func (c *Consumer) Resume() {
	c.do(func(t *turn) { t.started = true })
	c.Wake()
}

// SkipPurged moves the consumer past the messages that a purge has removed from the front of the stream.
func (c *Consumer) SkipPurged(firstSeq uint64) {
	c.do(func(t *turn) {
		t.nextLost = 0
		if t.dropRemoved(); firstSeq > t.ackFloor.Stream+1 && !t.mayHaveLost {
			t.delivered.Stream, t.ackFloor.Stream, t.changed = max(t.delivered.Stream, firstSeq-1), firstSeq-1, true
		}
	})
}

// Delete removes the consumer from its stream. The caller then closes it.
func (c *Consumer) Delete() *api.Error {
	return c.commit(func(t *turn, done func(streams.Result)) {
		if t.report(nil); t.stored {
			t.stream.DeleteConsumer(t.name, done)
		} else {
			done(streams.Result{})
		}
	})
}

// Close ends the waiting requests and releases the consumer.
func (c *Consumer) Close(reason Ending) {
	c.suspend()
	c.do(func(t *turn) {
		t.held = nil // its commit has failed
		for _, r := range t.pull.waiting {
			t.refund(r)
			if reason == Deleted {
				t.sendStatus(r.reply, status(string(reason)))
			} else {
				t.sendStatus(r.reply, r.ending(string(reason)))
			}
		}
		if t.push != nil {
			t.account.unwatch(t.config.DeliverSubject, c)
		}
		if reason == Deleted {
			t.advise("DELETED", "consumer_action", fields{"action": "delete"})
		}
		if t.timer != nil {
			t.timer.Stop()
		}
		t.out.Flush()
		t.cursor.Close()
		t.closed = true
	})
}

package consumer

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// Consumer is a position in a stream, from which clients get messages. Its methods are safe for concurrent use, but
// the caller runs Update, Store, Reset, Delete and Close one at a time.
type Consumer struct {
	account     *Account
	stream      *streams.Stream
	name        string
	created     time.Time
	current     atomic.Pointer[api.ConsumerConfig]
	schedule    schedule
	inbox       inbox
	unconfirmed atomic.Int32 // confirmations that wait for a sync

	mu              sync.Mutex // guards the rest; held during a turn, which may read the disk
	started, closed bool
	stored          bool // the stream keeps a copy of the position
	paused          bool
	failing         bool // the last read has failed
	cursor          *streams.Cursor
	rewind          uint64 // if not 0, the cursor must go back to this sequence
	position
	pull     pullState
	push     *pushState // nil for a pull consumer
	held     *heldBatch // nil unless deliveries wait for a commit
	pace     pace
	activity activity
	timer    *time.Timer // nil until it is needed
	timerAt  instant     // in the past if the timer is not set
}

// turn is exclusive access to a consumer, with the reusable memory that the work needs.
type turn struct {
	*Consumer
	config *api.ConsumerConfig
	now    instant
	wakeAt instant

	// out must be flushed before each call that reads the stream, because such a call may block.
	out                      *pubsub.Pusher
	batch                    streams.Batch
	seqs                     []uint64
	reply, header, pinHeader []byte
	addressLen               int    // of the part of reply that all messages share
	stamp                    []byte // the text of stampOf
	stampOf                  int64
	sending                  delivery // its count and sequence

	progress      streams.Progress
	changed       bool // the position must be reported
	confirmations []pubsub.Message
}

// do gives the consumer a turn in the calling goroutine. It reports false if the consumer is closed.
func (c *Consumer) do(f func(*turn)) bool {
	t, ok := <-c.account.pool.spare
	if !ok {
		return false
	}
	defer func() { c.account.pool.spare <- t }()
	return t.run(c, f)
}

// run executes the events that wait and then calls f, so that f sees the effects of a client's earlier messages. A
// panic stops the streams, but not the broker.
func (t *turn) run(c *Consumer, f func(*turn)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	defer func() {
		if r := recover(); r != nil {
			c.closed = true
			t.progress, t.confirmations = streams.Progress{}, nil
			c.account.pool.onFailure(fmt.Errorf("internal error in consumer %s: %v\n%s", c.name, r, debug.Stack()))
		}
		t.out.Flush()
		t.Consumer = nil
	}()
	t.Consumer, t.config, t.now, t.wakeAt = c, c.Config(), c.account.pool.now(), never
	t.out.UseAccount(c.account.name)
	t.releaseHeld()
	t.checkPause()
	t.dropRemoved()
	t.executeEvents()
	f(t)
	t.out.Flush()
	t.commitHeld()
	t.report(nil)
	t.setTimer()
	return true
}

// serve does all work that is due, but sends at most one batch.
func (t *turn) serve() {
	if !t.started {
		return
	}
	t.findOverdue()
	if t.push != nil {
		t.servePush()
	} else {
		t.servePull()
	}
	if cap(t.unacked.items) > 0 && t.held == nil { // findOverdue also frees an empty list
		t.wakeBy(t.nextOverdue)
	}
	if t.checkInactive() {
		t.account.host.Inactive(t.Consumer)
		t.wakeBy(t.now.add(retryInterval))
	}
}

// wakeBy asks for another turn, at the given time or earlier. That turn must ask again.
func (t *turn) wakeBy(at instant) { t.wakeAt = min(t.wakeAt, at) }

// setTimer never postpones a running timer. An early turn is cheaper than a reset for each batch.
func (t *turn) setTimer() {
	switch {
	case t.closed || t.wakeAt == never:
	case t.wakeAt <= t.now:
		t.Wake()
	case t.timerAt <= t.now || t.wakeAt < t.timerAt:
		if d := time.Duration(t.wakeAt - t.account.pool.now()); t.timer == nil {
			t.timer = time.AfterFunc(d, t.Consumer.Wake)
		} else if t.timer.Reset(d) && t.timerAt <= t.now {
			t.Wake() // it was about to fire
		}
		t.timerAt = t.wakeAt
	}
}

// retryInterval is the time between attempts after an error.
const retryInterval = time.Second

// checkRead reports whether a read has succeeded. Otherwise it logs the first error in a row, and schedules a retry.
func (t *turn) checkRead(err error) bool {
	if err != nil {
		if !t.failing && !errors.Is(err, streams.ErrClosed) { // the consumer is about to be closed
			t.account.pool.log.Error("A consumer cannot read its next message and waits",
				"account", t.account.name, "stream", t.stream.Name(), "consumer", t.name, "error", err)
		}
		t.wakeBy(t.now.add(retryInterval))
	}
	t.failing = err != nil
	return err == nil
}

// unread returns the number of messages that were never delivered.
func (t *turn) unread() uint64 {
	t.out.Flush()
	return t.cursor.Pending()
}

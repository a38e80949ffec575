package pubsub

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/msgtrace"
	"shoal/node/transport"
	"shoal/wire"
)

// publisher holds the parser, the cache and the batch of one reader.
type publisher struct {
	parser wire.Parser
	batch  batch
	cache  cache

	consumed           int              // bytes parsed in this batch
	msgs, bytes        uint64           // received in this batch, not yet in the statistics
	fanOut             counters.Samples // receivers per message, not yet in the statistics
	sawActivity        bool             // an operation has shown that the other side is alive
	afterOp            func() error     // see Session.AfterOperation
	picks              []*group         // the receivers of the current message
	chosen             []*group         // backs picks
	peers              []*group         // peers whose line for the current message may name queue groups
	unserved           [][]byte         // queue groups named by a peer that have no member here
	trace              *msgtrace.Trace  // the trace of the current message, usually nil
	clients            []*group         // backs picks for a traced message
	original, stripped form
	tail               []byte // backs original.tail if it has to be rebuilt
	pushedSubject      []byte // the original subject of a pushed message, or nil
	packed             []byte // backs the tail of a pushed message for a peer
	line               []byte // backs a prefix with queue names or an original subject
}

func (b *Broker) newPublisher(c *Session) *publisher {
	p, ok := b.publishers.Get().(*publisher)
	if !ok {
		p = new(publisher)
	}
	p.batch.init(c)
	p.cache.init(c, &p.batch)
	return p
}

// Serve runs handshake, which may be nil, and then reads the connection until it ends. It may return earlier and
// leave the reading to another goroutine of the engine.
func (c *Session) Serve(handshake func() error) {
	if handshake != nil {
		if err := c.guard(handshake); err != nil {
			c.teardown(err)
			return
		}
	}
	c.hasInput = len(c.Unread()) > 0
	c.serve()
}

// HandOver is an error with which [Handler.Inspect] takes the byte stream out of the session. The function gets
// the stream and its unread bytes. [Handler.Closed] is not called.
type HandOver func(nc net.Conn, unread []byte)

func (HandOver) Error() string { return "pubsub: the connection was handed over" }

func (c *Session) serve() {
	err := c.guard(c.readAll)
	if take, ok := err.(HandOver); ok {
		c.leaveDelivery()
		c.stage.Store(Gone)
		c.unregister()
		take(c.Hijack())
	} else if err == errYield {
		c.broker.Engine.Goroutines.Go(c.serve)
	} else {
		c.teardown(err)
	}
}

func (c *Session) readAll() error {
	for !c.yield {
		if c.hasInput {
			c.hasInput = false
		} else if err := c.Fill(c.want()); err == transport.ErrWoken {
			break
		} else if err != nil {
			return err
		}
		if err := c.execute(); err != nil {
			return err
		}
	}
	c.yield = false
	return errYield
}

// Reply adds a line to the batch, for the session's own connection. Only [Handler.Handle] may call it.
func (c *Session) Reply(line []byte) { c.active.batch.reply(line) }

// Flush sends everything that the batch has produced so far. Only [Handler.Handle] may call it.
func (c *Session) Flush() {
	c.count(c.active)
	c.active.batch.flush()
}

// AfterOperation calls f when the current operation is consumed, before the next is parsed. Only
// [Handler.Handle] may call it.
func (c *Session) AfterOperation(f func() error) { c.active.afterOp = f }

// configure sets the limits of the parser.
func (c *Session) configure(p *wire.Parser) {
	if c.isRoute {
		c.route.configureParser(p)
	} else {
		c.client.configureParser(p)
	}
}

// execute runs all complete operations in the unread bytes as one batch.
func (c *Session) execute() error {
	if err := c.handler.Inspect(c.Unread()); err != nil {
		return err
	}
	defer c.batches.leave(c.batches.enter())
	p := c.resume()
	if !c.isRoute {
		c.syncAccount(p)
	}
	tracing := c.broker.Engine.Tracing()
	for b := c.Unread(); len(b) > 0; b = c.Unread() {
		n, err := p.parser.Next(b)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if tracing {
			c.logReceived(&p.parser.Op)
		}
		if c.isRoute {
			err = c.route.handle(p, &p.parser.Op)
		} else {
			err = c.client.handle(p, &p.parser.Op)
		}
		if err != nil {
			return err
		}
		c.Advance(n)
		p.consumed += n
		if f := p.afterOp; f != nil {
			p.afterOp = nil
			if err := f(); err != nil {
				return err
			}
		}
		if p.batch.full {
			c.finish(p)
			if e := c.Ending(); e != nil && !c.draining {
				return e // a long batch must not hold up a shutdown
			}
		}
	}
	c.finish(p)
	return nil
}

// syncAccount points the publisher at the client's account, which a reload may have changed.
func (c *Session) syncAccount(p *publisher) {
	if a := c.account.Load(); a != p.cache.account {
		p.cache.useAccount(a)
		c.configure(&p.parser)
	}
}

// release ends the batch and returns the publisher to the pool.
func (c *Session) release() {
	if p := c.active; p != nil {
		c.finish(p)
		p.cache.reset()
		c.active = nil
		c.broker.publishers.Put(p)
	}
}

// reader is the part of a session that belongs to its reading goroutine.
type reader struct {
	active   *publisher                // nil while the reader waits
	parked   atomic.Pointer[publisher] // holds the publisher while the reader waits; the goroutine that takes it owns it
	shrunkAt int64                     // lastActive at the last shrink; belongs to the ping alarm
	noEcho   bool                      // the session does not get its own messages
	draining bool                      // input is still executed although the session ends
	hasInput bool                      // there are unread bytes from before the reader started
	yield    bool                      // the handshake is over, so a new goroutine with a small stack takes over
}

// errYield hands the connection to a new goroutine with a small stack. Most connections are idle most of the
// time, and a grown stack would be their largest cost.
var errYield = errors.New("pubsub: the reader yields")

// shrink frees the cache and the grown stack of an idle reader. It wakes the reader only if there was input
// since the last call.
func (c *Session) shrink() {
	if p := c.parked.Swap(nil); p != nil {
		p.cache.reset()
	}
	if last := c.lastActive.Load(); last != c.shrunkAt {
		c.shrunkAt = last
		c.Wake()
	}
}

// resume returns the reader's publisher: the active one, the parked one, or one from the pool.
func (c *Session) resume() *publisher {
	p := c.active
	if p == nil {
		p = c.parked.Swap(nil)
	}
	if p == nil {
		p = c.broker.newPublisher(c)
	}
	if c.active == nil {
		p.parser.Reset()
		c.active = p
	}
	c.configure(&p.parser) // a reload may have come since the last batch
	return p
}

// park sets the publisher aside before the reader waits. A publisher with an empty cache returns to the pool.
func (c *Session) park() {
	p := c.active
	if p == nil {
		return
	}
	c.active = nil
	if p.cache.bytes > 0 {
		c.parked.Store(p)
	} else {
		c.broker.publishers.Put(p)
	}
}

// finish ends a batch: it counts and sends all messages. If a receiver is congested, it pauses the reader
// briefly.
func (c *Session) finish(p *publisher) {
	now := time.Now().UnixNano()
	p.batch.sender.Stamp(now)
	c.count(p)
	p.batch.flush()
	p.cache.endBatch()
	p.original.tail = nil // it would keep the read buffer in memory
	if p.sawActivity {
		c.lastActive.Store(now)
		p.sawActivity = false
	}
	p.batch.sender.Finish(p.consumed, p.batch.routed)
	p.consumed, p.batch.routed = 0, 0
}

// want returns the size of the operation that is arriving, or 0 if that is unknown.
func (c *Session) want() int {
	if c.active == nil {
		return 0
	}
	return c.active.parser.Want()
}

// owner receives the callbacks of the transport. It keeps them out of the session's exported methods.
type owner struct{ c *Session }

func (o owner) Idle() { o.c.park() }

func (o owner) Sending(b []byte) { o.c.logSent(b) }

func (o owner) Silent() { o.c.EndStale(o.c.End, nil) }

func (o owner) Slow() {
	o.c.broker.slowConsumers.count(o.c)
	o.c.account.Load().slowConsumers.Add(1)
}

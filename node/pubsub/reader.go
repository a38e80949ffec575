package pubsub

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// publisher is what a reader needs to carry out operations.
type publisher struct {
	parser wire.Parser
	batch  batch
	cache  cache

	consumed       int          // bytes parsed in this batch
	msgs, bytes    uint64       // received in this batch, not yet published
	fanOut, size   counts       // likewise, for the tally
	active         bool         // an operation came that shows the client to be alive
	interrupt      func() error // to be called before what follows the operation is parsed
	picks          []*group     // of the current message
	chosen         []*group     // memory for picks
	peers          []*group     // that get the current message
	unserved       [][]byte     // queue groups named by a peer that have no member here
	traced         *tracing     // of the current message, nil for all but a few
	clients        []*group     // memory for picks of a message that is traced
	tail, stripped []byte
	shown          []byte // the subject that clients are to see instead of that of the message
	line           []byte // memory for what precedes the tail, if that is not the same every time
}

func (b *Broker) newWork(c *Session) *publisher {
	w, ok := b.works.Get().(*publisher)
	if !ok {
		w = new(publisher)
	}
	w.batch.init(c)
	w.cache.init(c, &w.batch)
	return w
}

// Serve runs handshake, which may be nil, and then reads the connection until it ends. It may return earlier and
// leave the reading to another goroutine of the engine.
func (c *Session) Serve(handshake func() error) {
	if handshake != nil {
		if err := c.guard(handshake); err != nil {
			c.conclude(err)
			return
		}
	}
	c.early = len(c.Unread()) > 0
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
		c.unregister()
		take(c.Hijack())
	} else if err == errRested {
		c.broker.Engine.Goroutines.Go(c.serve)
	} else if d := c.pendingDetach(); d != nil && (err == c.Ending() || errors.Is(err, os.ErrDeadlineExceeded)) {
		c.detach(d)
	} else {
		c.conclude(err)
	}
}

func (c *Session) readAll() error {
	for !c.yield {
		if c.early {
			c.early = false
		} else if err := c.Fill(c.want()); err == transport.ErrWoken {
			break
		} else if err != nil {
			return err
		}
		if err := c.carryOut(); err != nil {
			return err
		}
	}
	c.yield = false
	return errRested
}

// Reply adds a line to the batch, for the session's own connection. Only [Handler.Handle] may call it.
func (c *Session) Reply(line []byte) { c.current.batch.reply(line) }

// Flush sends everything that the batch has produced so far. Only [Handler.Handle] may call it.
func (c *Session) Flush() {
	c.count(c.current)
	c.current.batch.flush()
}

// AfterOperation calls f when the current operation is consumed, before the next is parsed. Only
// [Handler.Handle] may call it.
func (c *Session) AfterOperation(f func() error) { c.current.interrupt = f }

// configure sets the limits of the parser.
func (c *Session) configure(p *wire.Parser) {
	if c.isRoute {
		c.route.configureParser(p)
	} else {
		c.client.configureParser(p)
	}
}

// carryOut carries out what was read, as one batch.
func (c *Session) carryOut() error {
	if err := c.handler.Inspect(c.Unread()); err != nil {
		return err
	}
	defer c.batches.leave(c.batches.enter())
	w := c.resume()
	if !c.isRoute {
		c.follow(w)
	}
	tracing := c.broker.Engine.Tracing()
	for b := c.Unread(); len(b) > 0; b = c.Unread() {
		n, err := w.parser.Next(b)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if tracing {
			c.traceIn(&w.parser.Op)
		}
		if c.isRoute {
			err = c.route.handle(w, &w.parser.Op)
		} else {
			err = c.client.handle(w, &w.parser.Op)
		}
		if err != nil {
			return err
		}
		c.Advance(n)
		w.consumed += n
		if f := w.interrupt; f != nil {
			w.interrupt = nil
			if err := f(); err != nil {
				return err
			}
		}
		if w.batch.full {
			c.finish(w)
			if e := c.Ending(); e != nil && !c.hearing {
				return e // a long batch must not hold up a shutdown
			}
		}
	}
	c.finish(w)
	return nil
}

// follow has the reader of a client publish in the account of that, which a reload may have changed.
func (c *Session) follow(w *publisher) {
	if home := c.home.Load(); home != w.cache.account {
		w.cache.enter(home)
		c.configure(&w.parser)
	}
}

// release ends the work of the reader.
func (c *Session) release() {
	if w := c.current; w != nil {
		c.finish(w)
		w.cache.forget()
		c.current = nil
		c.broker.works.Put(w)
	}
}

// reader is the part of a session that belongs to its reading goroutine.
type reader struct {
	current  *publisher                // nil while the reader waits
	idle     atomic.Pointer[publisher] // parked while the reader waits; the goroutine that takes it owns it
	restedAt int64                     // lastIn at the last rest; belongs to the ping alarm
	noEcho   bool                      // the session does not get its own messages
	hearing  bool                      // input is still executed although the session ends
	early    bool                      // there are unread bytes from before the reader started
	yield    bool                      // the handshake is over, so a new goroutine with a small stack takes over
}

// errRested is what a reader returns that leaves its connection to a fresh goroutine, whose stack
// is small. Most connections wait most of the time; what their stacks have grown to while there was
// something to do would be their largest part.
var errRested = errors.New("pubsub: the reader rests")

// rest takes from a connection that has fallen silent what its reader has gathered: the cache, and
// the stack that has grown while there was something to do. It does nothing unless something came
// since the last time.
func (c *Session) rest() {
	if w := c.idle.Swap(nil); w != nil {
		w.cache.forget()
	}
	if last := c.lastIn.Load(); last != c.restedAt {
		c.restedAt = last
		c.Wake()
	}
}

// resume returns what the reader needs to go on after it has waited.
func (c *Session) resume() *publisher {
	w := c.current
	if w == nil {
		w = c.idle.Swap(nil)
	}
	if w == nil {
		w = c.broker.newWork(c)
	}
	if c.current == nil {
		w.parser.Reset()
		c.current = w
	}
	c.configure(&w.parser) // a reload may have come since the last batch
	return w
}

// pause is called before the reader waits.
func (c *Session) pause() {
	w := c.current
	if w == nil {
		return
	}
	c.current = nil
	if w.cache.bytes > 0 {
		c.idle.Store(w)
	} else {
		c.broker.works.Put(w)
	}
}

// finish ends a batch: everything is sent and counted, and if a receiver cannot follow, the reader
// waits a little before it takes more from its own client.
func (c *Session) finish(w *publisher) {
	now := time.Now().UnixNano()
	w.batch.sender.Stamp(now)
	c.count(w)
	w.batch.flush()
	w.cache.flushed()
	if w.active {
		c.lastIn.Store(now)
		w.active = false
	}
	w.batch.sender.Finish(w.consumed, w.batch.routed)
	w.consumed, w.batch.routed = 0, 0
}

// want returns the size of the operation that is arriving, or 0 if that is unknown.
func (c *Session) want() int {
	if c.current == nil {
		return 0
	}
	return c.current.parser.Want()
}

// owner receives the callbacks of the transport. It keeps them out of the session's exported methods.
type owner struct{ c *Session }

func (o owner) Idle() { o.c.pause() }

func (o owner) Sending(b []byte) { o.c.traceOut(b) }

func (o owner) Silent() { o.c.EndStale(o.c.End, nil) }

func (o owner) Slow() {
	o.c.broker.slowConsumers.count(o.c)
	o.c.home.Load().slowConsumers.Add(1)
}

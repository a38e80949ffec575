package node

import (
	"errors"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// work is what a reader needs to carry out operations.
type work struct {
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

func (n *Node) newWork(c *conn) *work {
	w, ok := n.works.Get().(*work)
	if !ok {
		w = new(work)
	}
	w.batch.init(c)
	w.cache.init(c, &w.batch)
	return w
}

// serve reads the connection until it ends.
func (c *conn) serve() {
	err := c.guard(c.readAll)
	switch err {
	case errRested:
		c.node.engine.Goroutines.Go(c.serve)
		return
	case errHandedOver:
		c.handler.(*route).handOver()
		return
	}
	c.conclude(err)
}

func (c *conn) readAll() error {
	for {
		if c.early {
			c.early = false
		} else if err := c.Fill(c.want()); err == transport.ErrWoken {
			return errRested
		} else if err != nil {
			return err
		}
		if err := c.carryOut(); err != nil {
			return err
		}
		if c.handler.introduced() {
			return errRested
		}
	}
}

// carryOut carries out what was read, as one batch.
func (c *conn) carryOut() error {
	if err := c.handler.admit(c.Unread()); err != nil {
		return err
	}
	defer c.batches.leave(c.batches.enter())
	w := c.resume()
	if !c.isRoute {
		c.follow(w)
	}
	for b := c.Unread(); len(b) > 0; b = c.Unread() {
		n, err := w.parser.Next(b)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if err := c.handler.handle(w, &w.parser.Op); err != nil {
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
func (c *conn) follow(w *work) {
	if home := c.home.Load(); home != w.cache.account {
		w.cache.enter(home)
		c.handler.configure(&w.parser)
	}
}

// release ends the work of the reader.
func (c *conn) release() {
	if w := c.current; w != nil {
		c.finish(w)
		w.cache.forget()
		c.current = nil
		c.node.works.Put(w)
	}
}

// errRested is what a reader returns that leaves its connection to a fresh goroutine, whose stack
// is small. Most connections wait most of the time; what their stacks have grown to while there was
// something to do would be their largest part.
var errRested = errors.New("node: the reader rests")

// rest takes from a connection that has fallen silent what its reader has gathered: the cache, and
// the stack that has grown while there was something to do. It does nothing unless something came
// since the last time.
func (c *conn) rest() {
	if w := c.idle.Swap(nil); w != nil {
		w.cache.forget()
	}
	if last := c.lastIn.Load(); last != c.restedAt {
		c.restedAt = last
		c.Wake()
	}
}

// resume returns what the reader needs to go on after it has waited.
func (c *conn) resume() *work {
	w := c.current
	if w == nil {
		w = c.idle.Swap(nil)
	}
	if w == nil {
		w = c.node.newWork(c)
	}
	if c.current == nil {
		w.parser.Reset()
		c.current = w
	}
	c.handler.configure(&w.parser) // a reload may have come since the last batch
	return w
}

// pause is called before the reader waits.
func (c *conn) pause() {
	w := c.current
	if w == nil {
		return
	}
	c.current = nil
	if w.cache.bytes > 0 {
		c.idle.Store(w)
	} else {
		c.node.works.Put(w)
	}
}

// finish ends a batch: everything is sent and counted, and if a receiver cannot follow, the reader
// waits a little before it takes more from its own client.
func (c *conn) finish(w *work) {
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
func (c *conn) want() int {
	if c.current == nil {
		return 0
	}
	return c.current.parser.Want()
}

// owner receives the callbacks of the transport. It keeps them out of the session's exported methods.
type owner struct{ c *conn }

func (o owner) Idle() { o.c.pause() }

func (o owner) Sending(b []byte) { o.c.traceOut(b) }

func (o owner) Silent() { o.c.endStale(o.c.End, nil) }

func (o owner) Slow() {
	o.c.node.slowConsumers.count(o.c)
	o.c.home.Load().slowConsumers.Add(1)
}

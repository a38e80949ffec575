package transport

import (
	"math"
	"time"
)

// lingerTime and lingerBytes bound how long a connection is still read that was sent an error. Closing
// it with unread bytes would reset it, and the other side might never see why.
const (
	lingerTime = 200 * time.Millisecond
	// alertTime is the same for the alert by which TLS says why there is no handshake. Whoever gets it has
	// a good deal to compute first, and may write before it reads.
	alertTime   = time.Second
	lingerBytes = 1 << 20
	// hasteTime is either of them when descriptors are short. What was sent arrives in any case, unless the other
	// side sends something at the same moment.
	hasteTime = 10 * time.Millisecond
)

// hearTime and hearBytes bound how long a client is waited for, and heard, that goes on to send although its
// node stops. One that has sent nothing for lingerTime has nothing more to say, and what was on its way is no
// more than two sockets hold. The time in which the node carries out what has come is not that of the client.
const (
	hearTime  = 2 * time.Second
	hearBytes = 32 << 20
)

// flushTime bounds how long a connection that ends may take to receive what waits for it. A route of a node
// that stops has the time that any write has.
const flushTime = time.Second

// End asks the connection to end in good order. It may be called from any goroutine; the first
// reason counts. It reports whether that is e.
func (c *Conn) End(e *Ending) bool {
	first := c.ending.CompareAndSwap(nil, e)
	if first {
		c.Wake()
	}
	return first
}

// Cut ends the connection at once, even if it is ending in good order already. What waits for it is
// lost. It reports whether e is the reason.
func (c *Conn) Cut(e *Ending) bool {
	first := c.forget(e)
	c.closeSocket()
	return first
}

// forget is cut without closing the socket, which has to wait for the goroutines that read or write there.
func (c *Conn) forget(e *Ending) bool {
	first := c.ending.CompareAndSwap(nil, e)
	c.out.discard(&c.engine.budget)
	return first
}

// cutSlow cuts a connection that does not read fast enough, and for which so many bytes wait.
func (c *Conn) cutSlow(reason Reason, waiting int, err error) {
	c.forgetSlow(reason, waiting, err)
	c.closeSocket()
}

// forgetSlow is cutSlow without closing the socket.
func (c *Conn) forgetSlow(reason Reason, waiting int, err error) {
	if c.forget(&Ending{Reason: reason, Err: err, Pending: waiting}) {
		c.owner.Slow()
	}
}

// ReadRest carries out what a client goes on to send, as long as there is time.
func (c *Conn) ReadRest(consume func() error) (err error) {
	if len(c.in.unread()) > 0 {
		err = consume()
	}
	var waited, took time.Duration
	for heard := 0; err == nil && waited < hearTime && heard < hearBytes && c.engine.hasTimeToRead(); waited += took {
		before := len(c.in.unread())
		took, err = c.hear()
		heard += len(c.in.unread()) - before
		if err == nil {
			err = consume()
		}
	}
	return err
}

// linger lets the other side read what it was sent before the connection is torn down, see ignore.
func (c *Conn) linger(d time.Duration, most int) {
	if c.closeWrite() {
		c.ignore(d, most)
	}
}

// sayGoodbye is linger after an error. While descriptors are short, or an eighth of them is taken by connections that linger,
// it makes haste, since others wait for them.
func (c *Conn) sayGoodbye(patience time.Duration) {
	e := c.engine
	lingering, files := e.lingering.Add(1), e.openFiles.Load()
	if e.short.Load() || files > 0 && lingering > files/8 {
		patience = hasteTime
	}
	c.linger(patience, lingerBytes)
	e.lingering.Add(-1)
}

// ignore drops what comes until the time is up, it is more than most bytes or the other side closes.
func (c *Conn) ignore(d time.Duration, most int) {
	nc := c.sock.nc
	nc.SetReadDeadline(time.Now().Add(d))
	buf := c.engine.buffers.get(minBufferSize)
	defer c.engine.buffers.put(buf)
	for total := 0; total < most; {
		n, err := nc.Read(buf.data)
		if err != nil {
			return
		}
		total += n
	}
}

// Ending returns why the connection ends, or nil if it does not.
func (c *Conn) Ending() *Ending { return c.ending.Load() }

// Close sends lastLine, flushes, closes the socket and frees all memory. The reader calls it after [Conn.End].
//
// At a shutdown a client may have sent messages before it could know. Close then calls readRest, which takes
// them with [Conn.ReadRest].
func (c *Conn) Close(lastLine []byte, readRest func()) {
	if c.detached.Load() {
		return
	}
	e, l := c.ending.Load(), c.limits.Load()
	if e.Delay > 0 {
		c.ignore(e.Delay, lingerBytes)
	}
	c.SendLine(lastLine)
	shutdown := e.Reason == ReasonServerShutdown
	timeout := l.WriteDeadline
	if !shutdown || !l.Patient {
		timeout = min(timeout, flushTime)
	}
	flushed := c.flush(timeout)
	if f := c.sock.frames; f != nil && flushed {
		f.sayWhy(e)
	}
	switch {
	case !flushed && c.sock.tls != nil: // another goroutine is still writing
	case e.Reason == ReasonTLSHandshake && !e.IsProbe():
		c.sayGoodbye(alertTime)
	case len(lastLine) > 0:
		c.sayGoodbye(lingerTime) // the other side should see why
	case shutdown && !l.Patient:
		if c.closeWrite() {
			readRest()
		}
	case shutdown && flushed:
		c.linger(timeout, math.MaxInt) // the messages of clients should reach the peer
	case c.sock.tls != nil:
		_ = c.sock.tls.CloseWrite() // the other side should know that nothing was cut off
	}
	c.closeSocket()
	c.release()
}

// release frees all memory of a connection whose socket is closed or detached.
func (c *Conn) release() {
	if f := c.sock.frames; f != nil {
		f.release()
	}
	c.out.discard(&c.engine.budget)
	c.in.release()
	c.leaveRoom()
}

// closeWrite closes the sending half of the connection, and reports whether that worked.
func (c *Conn) closeWrite() bool {
	half, ok := c.sock.stream().(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}

// closeSocket closes the socket, unless it was detached.
func (c *Conn) closeSocket() {
	if !c.detached.Load() {
		c.sock.nc.Close()
	}
}

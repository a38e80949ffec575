package transport

import (
	"bytes"
	"math"
	"net"
	"time"
)

// lingerTime and lingerBytes limit how long a connection is still read after it was sent an error. Closing a
// socket with unread bytes resets it, and the peer might never see the error.
const (
	lingerTime = 200 * time.Millisecond
	// alertLingerTime replaces lingerTime after a TLS handshake alert. The peer has much to compute first,
	// and may write before it reads.
	alertLingerTime = time.Second
	lingerBytes     = 1 << 20
	// shortLingerTime replaces both times when file descriptors are scarce. The error still arrives, unless
	// the peer sends at the same moment.
	shortLingerTime = 10 * time.Millisecond
)

// maxRestWait and maxRestBytes limit ReadRest for a client that keeps sending during a shutdown. A client
// that is silent for lingerTime has finished, and its bytes in flight fit two socket buffers. Only waiting
// counts against maxRestWait; processing does not.
const (
	maxRestWait  = 2 * time.Second
	maxRestBytes = 32 << 20
)

// flushTimeout limits how long a closing connection may take to receive its backlog. At a shutdown, a patient
// connection gets its full write deadline instead.
const flushTimeout = time.Second

// End asks the reader to close the connection gracefully. Any goroutine may call it. The first ending wins,
// and End reports whether that is e.
func (c *Conn) End(e *Ending) bool {
	first := c.ending.CompareAndSwap(nil, e)
	if first {
		c.Wake()
	}
	return first
}

// Cut closes the socket at once, even during a graceful end, and drops the backlog. It reports whether e is
// the first ending.
func (c *Conn) Cut(e *Ending) bool {
	first := c.abort(e)
	c.closeSocket()
	return first
}

// abort is Cut without closing the socket, because closing waits for the goroutines that use the socket.
func (c *Conn) abort(e *Ending) bool {
	first := c.ending.CompareAndSwap(nil, e)
	c.out.discard(&c.engine.budget)
	return first
}

// cutSlow cuts the connection as a slow consumer with the given backlog.
func (c *Conn) cutSlow(reason Reason, backlog int, err error) {
	c.abortSlow(reason, backlog, err)
	c.closeSocket()
}

// abortSlow is cutSlow without closing the socket.
func (c *Conn) abortSlow(reason Reason, backlog int, err error) {
	if c.abort(&Ending{Reason: reason, Err: err, Pending: backlog}) {
		c.owner.Slow()
	}
}

// ReadRest reads the bytes that a client still sends during a shutdown, and calls consume after each read. It
// stops at an error, when the client pauses, or at a limit on time or bytes.
func (c *Conn) ReadRest(consume func() error) (err error) {
	if len(c.in.unread()) > 0 {
		err = consume()
	}
	var waited, took time.Duration
	for total := 0; err == nil && waited < maxRestWait && total < maxRestBytes && c.engine.hasTimeToRead(); waited += took {
		before := len(c.in.unread())
		took, err = c.readBriefly(c.in.fill)
		total += len(c.in.unread()) - before
		if err == nil {
			err = consume()
		}
	}
	return err
}

// linger closes the sending half and discards input for a while, so that the peer can read all it was sent.
func (c *Conn) linger(d time.Duration, maxBytes int) {
	if c.closeWrite() {
		c.discardInput(d, maxBytes)
	}
}

// lingerAfterError lingers after an error was sent. It shortens the timeout if file descriptors have run out
// or lingering connections hold an eighth of them, because new connections need them.
func (c *Conn) lingerAfterError(timeout time.Duration) {
	e := c.engine
	lingering, files := e.lingering.Add(1), e.openFiles.Load()
	if e.outOfFiles.Load() || files > 0 && lingering > files/8 {
		timeout = shortLingerTime
	}
	c.linger(timeout, lingerBytes)
	e.lingering.Add(-1)
}

// discardInput reads and drops bytes until d has passed, maxBytes are read, or the peer closes.
func (c *Conn) discardInput(d time.Duration, maxBytes int) {
	nc := c.sock.nc
	nc.SetReadDeadline(time.Now().Add(d))
	buf := c.engine.buffers.get(minBufferSize)
	defer c.engine.buffers.put(buf)
	for total := 0; total < maxBytes; {
		n, err := nc.Read(buf.data)
		if err != nil {
			return
		}
		total += n
	}
}

// Ending returns why the connection ends, or nil while it is open.
func (c *Conn) Ending() *Ending { return c.ending.Load() }

// Close sends lastLine, flushes, closes the socket and frees all memory. The reader calls it after [Conn.End].
//
// At a shutdown a client may have sent messages before it could know. Close then calls readRest, which takes
// them with [Conn.ReadRest].
func (c *Conn) Close(lastLine []byte, readRest func()) {
	e, l := c.ending.Load(), c.limits.Load()
	if e.Delay > 0 {
		c.discardInput(e.Delay, lingerBytes)
	}
	c.SendLine(lastLine)
	shutdown := e.isPlanned()
	timeout := l.WriteDeadline
	if !shutdown || !l.Patient {
		timeout = min(timeout, flushTimeout)
	}
	flushed := c.flush(timeout)
	if s := c.sock.ws; s != nil && flushed {
		s.sendClose(e)
	}
	switch {
	case !flushed && c.sock.tls != nil: // another goroutine is still writing
	case e.Reason == ReasonTLSHandshake && !e.IsProbe():
		c.lingerAfterError(alertLingerTime)
	case len(lastLine) > 0:
		c.lingerAfterError(lingerTime) // the peer should see the error
	case c.ReadsRest():
		if c.closeWrite() {
			c.Cork(false) // TLS has only written an alert
			if e.BeforeRest != nil {
				e.BeforeRest()
			}
			readRest()
		}
	case shutdown && flushed:
		c.linger(timeout, math.MaxInt) // the messages of clients should reach the peer
	case c.sock.tls != nil:
		_ = c.sock.tls.CloseWrite() // tells the peer that the stream was not truncated
	}
	c.closeSocket()
	c.release()
}

func (e *Ending) isPlanned() bool {
	return e.Reason == ReasonServerShutdown || e.Reason == ReasonBalanced
}

// ReadsRest reports whether [Conn.Close] may call readRest for this ending connection.
func (c *Conn) ReadsRest() bool { return c.Ending().isPlanned() && !c.limits.Load().Patient }

// release frees all memory of a connection whose socket is closed.
func (c *Conn) release() {
	if s := c.sock.ws; s != nil {
		s.release()
	}
	c.out.discard(&c.engine.budget)
	c.in.release()
	c.releaseReservation()
}

// closeWrite closes the sending half of the connection, and reports whether that worked.
func (c *Conn) closeWrite() bool {
	half, ok := c.sock.stream().(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}

// Hijack gives up the connection and returns its byte stream, with TLS if it has any, and the unread bytes. The
// reader calls it in place of Close. The backlog is written first; if that takes too long, the stream is closed.
func (c *Conn) Hijack() (nc net.Conn, unread []byte) {
	if !c.flush(flushTimeout) {
		c.Cut(&Ending{Reason: ReasonSlowWrite})
	}
	c.sock.nc.SetWriteDeadline(time.Time{})
	unread = bytes.Clone(c.in.unread())
	c.in.release()
	c.releaseReservation()
	return c.sock.stream(), unread
}

func (c *Conn) closeSocket() { c.sock.nc.Close() }

package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"syscall"
)

// maxBuffered is the number of unread bytes that a connection holds in each direction.
const maxBuffered = 256 << 10

// conn is one end of a connection. Both ends share one guard.
type conn struct {
	network *Network // nil for a Pipe
	addr    netip.AddrPort
	peer    *conn

	endpoint                 // guards the rest
	received    bytes.Buffer // written by the peer and not yet read
	writing     bool         // a Write waits for space; other writes wait behind it
	writeClosed bool
	reset       bool
}

// Pipe returns the two ends of a connection that belongs to no [Network].
func Pipe() (a, b net.Conn) {
	return newPair(nil, netip.AddrPortFrom(loopback(), firstPort), netip.AddrPortFrom(loopback(), firstPort+1))
}

func newPair(n *Network, from, to netip.AddrPort) (a, b *conn) {
	g := new(guard)
	a = &conn{network: n, addr: from, endpoint: endpoint{guard: g}}
	b = &conn{network: n, addr: to, endpoint: endpoint{guard: g}, peer: a}
	a.peer = b
	return a, b
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.addr) }
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

func (c *conn) Read(b []byte) (int, error) { return c.read(b, len(b) > 0) }

// TryRead is Read, except that it returns 0 and no error instead of waiting.
func (c *conn) TryRead(b []byte) (int, error) { return c.read(b, false) }

// WaitReadable waits until there are bytes to read, or returns the error that Read would return.
func (c *conn) WaitReadable() error {
	_, err := c.read(nil, true)
	return err
}

func (c *conn) read(b []byte, wait bool) (n int, err error) {
	err = c.await(&c.readDeadline, func() (bool, error) {
		switch {
		case c.closed:
			return true, net.ErrClosed
		case c.reset:
			return true, syscall.ECONNRESET
		case c.received.Len() > 0:
			n = copy(b, c.received.Next(len(b)))
			c.wake()
			return true, nil
		case c.peer.closed || c.peer.writeClosed:
			return true, io.EOF
		}
		return !wait, nil
	})
	return n, c.wrap("read", err)
}

func (c *conn) Write(b []byte) (int, error) { return c.write(b, true) }

// TryWrite writes as much of b as fits the buffer. A short write is not an error.
func (c *conn) TryWrite(b []byte) (int, error) { return c.write(b, false) }

func (c *conn) write(b []byte, wait bool) (n int, err error) {
	blocked := false // this call has set c.writing
	err = c.await(&c.writeDeadline, func() (bool, error) {
		switch {
		case c.closed:
			return true, net.ErrClosed
		case c.reset, c.peer.closed && blocked:
			return true, syscall.ECONNRESET
		case c.writeClosed:
			return true, syscall.EPIPE
		case c.peer.closed: // as in TCP, the first write is lost and the next one fails
			n, c.writeClosed = len(b), true
			return true, nil
		case c.writing && !blocked:
			return !wait, nil
		}
		if fits := min(len(b)-n, maxBuffered-c.peer.received.Len()); fits > 0 {
			c.peer.received.Write(b[n : n+fits])
			n += fits
			c.wake()
		}
		if n == len(b) || !wait {
			return true, nil
		}
		c.writing, blocked = true, true
		return false, nil
	})
	if blocked {
		c.update(func() { c.writing = false })
	}
	return n, c.wrap("write", err)
}

// CloseWrite closes the sending half. The peer reads the buffered bytes and then [io.EOF].
func (c *conn) CloseWrite() error {
	return c.wrap("close", c.whileOpen(func() { c.writeClosed = true }))
}

func (c *conn) Close() error {
	if c.network != nil {
		c.network.removeConn(c)
	}
	return c.wrap("close", c.close())
}

// abort resets both ends. Unread bytes are lost.
func (c *conn) abort() { c.update(func() { c.reset, c.peer.reset = true, true }) }

// wrap is opError without an allocation for a nil error.
func (c *conn) wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return opError(op, c.RemoteAddr(), err)
}

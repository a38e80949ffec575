package linktest

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// maxBuffered is the number of unread bytes that a connection holds in each direction.
const maxBuffered = 1 << 20

// Network connects servers by their IDs. Any goroutine may use it.
type Network struct {
	mu        sync.Mutex // guards the rest, and all connections
	listeners map[string]func(net.Conn, string)
	cuts      map[path]bool
	conns     map[*conn]bool
	latency   time.Duration
	written   int64
	bandwidth int64
	idleAt    map[path]time.Time // of a server's queue for sending or receiving; the other end is empty
}

type path struct{ from, to string }

// New returns a network without latency.
func New() *Network {
	return &Network{listeners: map[string]func(net.Conn, string){}, cuts: map[path]bool{}, conns: map[*conn]bool{}}
}

// Listen passes the connections for a server to accept, which must not block. With nil, dials are refused.
func (n *Network) Listen(server string, accept func(nc net.Conn, from string)) {
	n.update(func() { n.listeners[server] = accept })
}

// SetLatency sets the time that bytes take in one direction.
func (n *Network) SetLatency(d time.Duration) { n.update(func() { n.latency = d }) }

// SetBandwidth limits the bytes a second that each server sends, and those that it receives. Zero means no limit.
func (n *Network) SetBandwidth(bytes int64) {
	n.update(func() { n.bandwidth, n.idleAt = bytes, map[path]time.Time{} })
}

// transmit queues size bytes at both ends of p, and returns the time of their arrival.
func (n *Network) transmit(p path, size int) time.Time {
	now, longest := time.Now(), time.Duration(0)
	if n.bandwidth > 0 {
		for _, end := range [...]path{{from: p.from}, {to: p.to}} {
			wait := max(n.idleAt[end].Sub(now), 0) + time.Duration(size)*time.Second/time.Duration(n.bandwidth)
			n.idleAt[end], longest = now.Add(wait), max(longest, wait)
		}
	}
	return now.Add(longest + n.latency)
}

// Cut holds back all bytes in one direction, and the end of a connection too. Dials hang in both directions.
func (n *Network) Cut(from, to string) { n.update(func() { n.cuts[path{from, to}] = true }) }

// Heal undoes a Cut. The bytes that were held back arrive.
func (n *Network) Heal(from, to string) { n.update(func() { delete(n.cuts, path{from, to}) }) }

// HealAll undoes all cuts.
func (n *Network) HealAll() { n.update(func() { clear(n.cuts) }) }

// Reset breaks all connections of a server. Unread bytes are lost.
func (n *Network) Reset(server string) {
	n.update(func() {
		for c := range n.conns {
			c.reset = c.reset || c.from == server || c.to == server
		}
	})
}

// Written returns the number of bytes written to all connections.
func (n *Network) Written() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.written
}

func (n *Network) update(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
	for c := range n.conns {
		c.wake()
	}
}

// Dialer returns the dial function of a server. As TCP does, a dial across a cut tries again each second.
func (n *Network) Dialer(from string) func(ctx context.Context, to string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		for ctx.Err() == nil {
			if nc, err := n.connect(from, to); nc != nil || err != nil {
				return nc, err
			}
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
		return nil, ctx.Err()
	}
}

// connect returns neither a connection nor an error if there is a cut.
func (n *Network) connect(from, to string) (net.Conn, error) {
	ours := &conn{network: n, path: path{from, to}}
	theirs := &conn{network: n, path: path{to, from}, peer: ours}
	ours.peer = theirs
	n.mu.Lock()
	accept, cut := n.listeners[to], n.cuts[ours.path] || n.cuts[theirs.path]
	if accept != nil && !cut {
		n.conns[ours], n.conns[theirs] = true, true
	}
	n.mu.Unlock()
	switch {
	case cut:
		return nil, nil
	case accept == nil:
		return nil, syscall.ECONNREFUSED
	}
	accept(theirs, from)
	return ours, nil
}

// conn is one end of a connection.
type conn struct {
	path
	network *Network
	peer    *conn

	incoming                    []segment
	buffered                    int
	closed, reset               bool
	readDeadline, writeDeadline time.Time
	changed                     chan struct{} // nil if no goroutine waits
}

type segment struct {
	data    []byte
	arrival time.Time
}

func (c *conn) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// wait releases the lock until something changes or the time comes. The zero time never comes.
func (c *conn) wait(until time.Time) {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	changed := c.changed
	c.network.mu.Unlock()
	defer c.network.mu.Lock()
	var timeout <-chan time.Time
	if !until.IsZero() {
		timeout = time.After(time.Until(until))
	}
	select {
	case <-changed:
	case <-timeout:
	}
}

func (c *conn) check(deadline time.Time) error {
	switch {
	case c.closed:
		return net.ErrClosed
	case c.reset:
		return syscall.ECONNRESET
	case !deadline.IsZero() && time.Until(deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (c *conn) Read(b []byte) (int, error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for {
		until := c.readDeadline
		switch err := c.check(until); {
		case err != nil:
			return 0, err
		case c.network.cuts[c.peer.path]:
		case len(c.incoming) == 0:
			if c.peer.closed {
				return 0, io.EOF
			}
		case time.Until(c.incoming[0].arrival) <= 0:
			return c.take(b), nil
		case until.IsZero() || c.incoming[0].arrival.Before(until):
			until = c.incoming[0].arrival
		}
		c.wait(until)
	}
}

func (c *conn) take(b []byte) int {
	if c.buffered == maxBuffered {
		c.peer.wake()
	}
	first := &c.incoming[0]
	n := copy(b, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		first.data, c.incoming = nil, c.incoming[1:]
	}
	c.buffered -= n
	return n
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	for n < len(b) {
		fits := min(len(b)-n, maxBuffered-c.peer.buffered)
		switch err := c.check(c.writeDeadline); {
		case err != nil:
			return n, err
		case fits > 0:
			c.peer.incoming = append(c.peer.incoming, segment{bytes.Clone(b[n : n+fits]), c.network.transmit(c.path, fits)})
			c.peer.buffered += fits
			c.network.written += int64(fits)
			n += fits
			c.peer.wake()
		case c.peer.closed && !c.network.cuts[c.peer.path]:
			return n, syscall.EPIPE
		default:
			c.wait(c.writeDeadline)
		}
	}
	return n, nil
}

func (c *conn) update(change func()) error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	change()
	c.wake()
	c.peer.wake()
	return nil
}

func (c *conn) Close() error {
	return c.update(func() {
		c.closed = true
		delete(c.network.conns, c)
	})
}

func (c *conn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.update(func() { c.readDeadline = t }) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeDeadline = t }) }
func (c *conn) LocalAddr() net.Addr                { return &net.UnixAddr{Net: "linktest", Name: c.from} }
func (c *conn) RemoteAddr() net.Addr               { return c.peer.LocalAddr() }

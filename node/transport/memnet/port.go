package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
)

// maxQueued is the number of connections or packets that may wait at a port.
const maxQueued = 4096

// port is a bound address with a queue of incoming connections or packets.
type port[T any] struct {
	network *Network
	addr    netip.AddrPort

	endpoint // guards queue
	queue    []T
}

// push queues v. It reports false if the port is closed or its queue is full.
func (p *port[T]) push(v T) (ok bool) {
	p.update(func() {
		if ok = !p.closed && len(p.queue) < maxQueued; ok {
			p.queue = append(p.queue, v)
		}
	})
	return ok
}

// pop waits for the next element of the queue.
func (p *port[T]) pop() (v T, err error) {
	err = p.await(&p.readDeadline, func() (bool, error) {
		if p.closed {
			return true, net.ErrClosed
		}
		if len(p.queue) == 0 {
			return false, nil
		}
		v = p.queue[0]
		p.queue = slices.Delete(p.queue, 0, 1)
		return true, nil
	})
	return v, err
}

// listener implements [net.Listener].
type listener struct{ *port[*conn] }

func (l listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.pop()
	if err != nil {
		return nil, opError("accept", l.Addr(), err)
	}
	return c, nil
}

// Close frees the address and resets the connections that were not accepted.
func (l listener) Close() error {
	if err := l.close(); err != nil {
		return opError("close", l.Addr(), err)
	}
	l.network.tcp.unbind(l.port)
	for _, c := range l.queue { // the queue of a closed port does not change
		c.abort()
		c.Close()
	}
	return nil
}

type packet struct {
	from netip.AddrPort
	data []byte
}

// packetConn implements [net.PacketConn].
type packetConn struct{ *port[packet] }

func (p packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(p.addr) }

func (p packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	next, err := p.pop()
	if err != nil {
		return 0, nil, opError("read", p.LocalAddr(), err)
	}
	return copy(b, next.data), net.UDPAddrFromAddrPort(next.from), nil
}

// WriteTo never waits. As in UDP, a packet that cannot be delivered is dropped without an error.
func (p packetConn) WriteTo(b []byte, addr net.Addr) (int, error) {
	to, err := parse("udp", addr.Network(), addr.String())
	if err == nil {
		err = p.await(&p.writeDeadline, func() (bool, error) {
			if p.closed {
				return true, net.ErrClosed
			}
			return true, nil
		})
	}
	if err != nil {
		return 0, opError("write", addr, err)
	}
	p.network.deliver(packet{specific(p.addr), bytes.Clone(b)}, specific(to))
	return len(b), nil
}

func (p packetConn) Close() error {
	if err := p.close(); err != nil {
		return opError("close", p.LocalAddr(), err)
	}
	p.network.udp.unbind(p.port)
	return nil
}

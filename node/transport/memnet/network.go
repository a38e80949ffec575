package memnet

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
)

// The network picks port numbers from firstPort up to the highest, and then starts again.
const firstPort, numPorts = 1 << 15, 1 << 15

// Network is a set of addresses that can reach each other. Any goroutine may use it.
type Network struct {
	mu     sync.Mutex // guards the rest; taken before the lock of a guard
	tcp    ports[*conn]
	udp    ports[packet]
	conns  map[*conn]bool          // the open ends of all connections
	broken map[netip.AddrPort]bool // port 0 stands for the whole host
	picked int                     // counts the port numbers picked
}

// New returns an empty network.
func New() *Network {
	return &Network{tcp: ports[*conn]{}, udp: ports[packet]{}, conns: map[*conn]bool{}, broken: map[netip.AddrPort]bool{}}
}

// Listen is [net.ListenConfig.Listen] for "tcp". Port 0 picks a free port.
func (n *Network) Listen(_ context.Context, network, addr string) (net.Listener, error) {
	p, err := n.tcp.bind(n, "tcp", network, addr)
	if err != nil {
		return nil, err
	}
	return listener{p}, nil
}

// ListenPacket is [net.ListenConfig.ListenPacket] for "udp". Port 0 picks a free port.
func (n *Network) ListenPacket(_ context.Context, network, addr string) (net.PacketConn, error) {
	p, err := n.udp.bind(n, "udp", network, addr)
	if err != nil {
		return nil, err
	}
	return packetConn{p}, nil
}

// DialContext is [net.Dialer.DialContext] for "tcp", from 127.0.0.1. It does not wait for Accept.
func (n *Network) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	return n.DialFrom(ctx, loopback(), network, addr)
}

// DialFrom is DialContext from the given host, so that [Network.Break] can isolate that host in both directions.
func (n *Network) DialFrom(ctx context.Context, host netip.Addr, network, addr string) (net.Conn, error) {
	to, err := parse("tcp", network, addr)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	ours, theirs := newPair(n, netip.AddrPortFrom(host.Unmap(), n.pickPort()), specific(to))
	if n.isBroken(ours.addr) || n.isBroken(theirs.addr) {
		return nil, ours.wrap("dial", os.NewSyscallError("connect", syscall.EHOSTUNREACH))
	}
	if l := n.tcp.find(theirs.addr); l == nil || !l.push(theirs) {
		return nil, ours.wrap("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	n.conns[ours], n.conns[theirs] = true, true
	return ours, nil
}

// Break cuts all links to and from addr, which is "host:port" or a whole host. It resets open connections. Until
// [Network.Heal], dials fail and packets are dropped. Break panics if addr is not an address.
func (n *Network) Break(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.broken[mustParseLink(addr)] = true
	for c := range n.conns {
		if n.isBroken(c.addr) || n.isBroken(c.peer.addr) {
			c.abort()
		}
	}
}

// Heal undoes a [Network.Break] of the same address. Connections that were reset stay so.
func (n *Network) Heal(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.broken, mustParseLink(addr))
}

// isBroken reports whether addr or its host is cut off. The caller holds the lock.
func (n *Network) isBroken(addr netip.AddrPort) bool {
	return n.broken[addr] || n.broken[netip.AddrPortFrom(addr.Addr(), 0)]
}

// pickPort returns the next port number that is free for both TCP and UDP, or 0. The caller holds the lock.
func (n *Network) pickPort() uint16 {
	for range numPorts {
		number := uint16(firstPort + n.picked%numPorts)
		n.picked++
		if len(n.tcp[number]) == 0 && len(n.udp[number]) == 0 {
			return number
		}
	}
	return 0
}

func (n *Network) removeConn(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.conns, c)
}

func (n *Network) deliver(p packet, to netip.AddrPort) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if port := n.udp.find(to); port != nil && !n.isBroken(p.from) && !n.isBroken(to) {
		port.push(p)
	}
}

// ports are the bound addresses of one protocol, by port number.
type ports[T any] map[uint16][]*port[T]

// find returns a port whose address overlaps addr, or nil. The caller holds the network's lock.
func (ps ports[T]) find(addr netip.AddrPort) *port[T] {
	for _, p := range ps[addr.Port()] {
		if p.addr == addr || p.addr.Addr().IsUnspecified() || addr.Addr().IsUnspecified() {
			return p
		}
	}
	return nil
}

func (ps ports[T]) bind(n *Network, protocol, network, address string) (*port[T], error) {
	addr, err := parse(protocol, network, address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if addr.Port() == 0 {
		addr = netip.AddrPortFrom(addr.Addr(), n.pickPort())
	}
	if addr.Port() == 0 || ps.find(addr) != nil {
		err := os.NewSyscallError("bind", syscall.EADDRINUSE)
		return nil, &net.OpError{Op: "listen", Net: network, Addr: net.TCPAddrFromAddrPort(addr), Err: err}
	}
	p := &port[T]{network: n, addr: addr, endpoint: endpoint{guard: new(guard)}}
	ps[addr.Port()] = append(ps[addr.Port()], p)
	return p, nil
}

func (ps ports[T]) unbind(p *port[T]) {
	p.network.mu.Lock()
	defer p.network.mu.Unlock()
	ps[p.addr.Port()] = slices.DeleteFunc(ps[p.addr.Port()], func(other *port[T]) bool { return other == p })
}

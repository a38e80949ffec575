package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
)

// Port is a TCP port that is bound but not yet listening. A client that connects before the node is ready is
// refused. It then tries another server at once instead of waiting for INFO.
type Port struct {
	Addr *net.TCPAddr
	file *os.File

	mu       sync.Mutex   // guards the rest
	listener net.Listener // nil before Listen
	closed   bool
}

// Reserve binds host and port. Port 0 picks a free port.
func Reserve(ctx context.Context, host, port string) (*Port, error) {
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	ip := ips[0]
	for _, other := range ips {
		if ip.IP.To4() == nil && other.IP.To4() != nil {
			ip = other // prefer IPv4, as package net does
		}
	}
	number, err := net.LookupPort("tcp", port)
	if err != nil {
		return nil, err
	}
	if ip.IP.IsUnspecified() && hasDualStack() {
		ip.IP = net.IPv6unspecified // a wildcard covers IPv4 and IPv6, as in package net
	}
	p := &Port{Addr: &net.TCPAddr{IP: ip.IP, Port: number, Zone: ip.Zone}}
	failed := func(call string, err error) (*Port, error) {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: p.Addr, Err: os.NewSyscallError(call, err)}
	}
	family, to := sockaddr(p.Addr)
	fd, err := newSocket(family)
	if err != nil {
		return failed("socket", err)
	}
	p.file = os.NewFile(uintptr(fd), "reserved TCP port")
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		p.file.Close()
		return failed("setsockopt", err)
	}
	if family == syscall.AF_INET6 && p.Addr.IP.IsUnspecified() {
		_ = acceptIPv4(fd) // on failure, [::] covers only IPv6
	}
	if err := syscall.Bind(fd, to); err != nil {
		p.file.Close()
		return failed("bind", err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		p.file.Close()
		return failed("getsockname", err)
	}
	switch b := bound.(type) {
	case *syscall.SockaddrInet4:
		p.Addr.Port = b.Port
	case *syscall.SockaddrInet6:
		p.Addr.Port = b.Port
	}
	return p, nil
}

// hasDualStack reports whether one socket can listen on both IPv6 and IPv4. IPv6 may be disabled for the
// machine or for this process.
func hasDualStack() bool {
	fd, err := newSocket(syscall.AF_INET6)
	if err != nil {
		return !errors.Is(err, syscall.EAFNOSUPPORT) // there may be no descriptor left
	}
	defer syscall.Close(fd)
	return acceptIPv4(fd) == nil
}

// acceptIPv4 lets an IPv6 socket accept IPv4 connections too.
func acceptIPv4(fd int) error {
	return syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY, 0)
}

// newSocket opens a socket that child processes do not inherit.
func newSocket(family int) (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(family, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	return fd, err
}

func sockaddr(addr *net.TCPAddr) (family int, to syscall.Sockaddr) {
	if ip := addr.IP.To4(); ip != nil {
		return syscall.AF_INET, &syscall.SockaddrInet4{Port: addr.Port, Addr: [4]byte(ip)}
	}
	to6 := &syscall.SockaddrInet6{Port: addr.Port, Addr: [16]byte(addr.IP.To16())}
	if zone, err := net.InterfaceByName(addr.Zone); err == nil {
		to6.ZoneId = uint32(zone.Index)
	}
	return syscall.AF_INET6, to6
}

// listenBacklog is the number of connections that may wait to be accepted. The kernel's limit is usually
// lower.
const listenBacklog = 1 << 15

// Listen lets clients connect.
func (p *Port) Listen() (net.Listener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, net.ErrClosed
	}
	if p.listener != nil {
		return p.listener, nil
	}
	raw, err := p.file.SyscallConn()
	if err != nil {
		return nil, err
	}
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = syscall.Listen(int(fd), listenBacklog) }); err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: p.Addr, Err: os.NewSyscallError("listen", failed)}
	}
	l, err := net.FileListener(p.file)
	if err != nil {
		return nil, err
	}
	p.listener = l
	return l, p.file.Close() // l has a duplicate of the descriptor
}

// Close frees the port. It may be called more than once.
func (p *Port) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
	case p.listener != nil:
		p.listener.Close()
	default:
		p.file.Close()
	}
	p.closed = true
}

// InheritPort returns the port of a listener from another process. The caller closes f.
func InheritPort(f *os.File) (*Port, error) {
	l, err := net.FileListener(f)
	if err != nil {
		return nil, err
	}
	addr, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		l.Close()
		return nil, errors.New("the inherited listener is not a TCP port")
	}
	return &Port{Addr: addr, listener: l}, nil
}

// SyscallConn implements [syscall.Conn] for a port that listens.
func (p *Port) SyscallConn() (syscall.RawConn, error) {
	l, err := p.Listen()
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener).SyscallConn()
}

package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
)

// Port is a TCP port that belongs to the node but that nobody can connect to yet. A client
// that comes before the node is ready is refused, and turns to another server at once, instead of
// waiting in vain for INFO.
type Port struct {
	Addr *net.TCPAddr
	file *os.File

	mu       sync.Mutex   // guards the rest
	listener net.Listener // nil until listen
	closed   bool
}

// Reserve binds host and port, of which 0 is any free one.
func Reserve(ctx context.Context, host, port string) (*Port, error) {
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	ip := ips[0]
	for _, other := range ips {
		if ip.IP.To4() == nil && other.IP.To4() != nil {
			ip = other // as the standard library chooses
		}
	}
	number, err := net.LookupPort("tcp", port)
	if err != nil {
		return nil, err
	}
	if ip.IP.IsUnspecified() && hasBothFamilies() {
		ip.IP = net.IPv6unspecified // any address, also those of IPv4, as everywhere in Go
	}
	r := &Port{Addr: &net.TCPAddr{IP: ip.IP, Port: number, Zone: ip.Zone}}
	failed := func(call string, err error) (*Port, error) {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: r.Addr, Err: os.NewSyscallError(call, err)}
	}
	family, to := sockaddr(r.Addr)
	fd, err := newSocket(family)
	if err != nil {
		return failed("socket", err)
	}
	r.file = os.NewFile(uintptr(fd), "reserved TCP port")
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		r.file.Close()
		return failed("setsockopt", err)
	}
	if family == syscall.AF_INET6 && r.Addr.IP.IsUnspecified() {
		_ = acceptIPv4(fd) // where that cannot be had, [::] stands for IPv6 alone
	}
	if err := syscall.Bind(fd, to); err != nil {
		r.file.Close()
		return failed("bind", err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		r.file.Close()
		return failed("getsockname", err)
	}
	switch b := bound.(type) {
	case *syscall.SockaddrInet4:
		r.Addr.Port = b.Port
	case *syscall.SockaddrInet6:
		r.Addr.Port = b.Port
	}
	return r, nil
}

// hasBothFamilies reports whether one socket can listen for IPv6 and IPv4. IPv6 may be switched off on the
// machine, or be kept from this program.
func hasBothFamilies() bool {
	fd, err := newSocket(syscall.AF_INET6)
	if err != nil {
		return !errors.Is(err, syscall.EAFNOSUPPORT) // there may be no descriptor left
	}
	defer syscall.Close(fd)
	return acceptIPv4(fd) == nil
}

// acceptIPv4 lets a socket of IPv6 listen for IPv4 as well.
func acceptIPv4(fd int) error {
	return syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY, 0)
}

// newSocket opens a socket that programs which this one starts do not inherit.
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

// backlog is the number of connections that may wait to be accepted. The system has a limit of its
// own, which is usually lower.
const backlog = 1 << 15

// Listen lets clients connect.
func (r *Port) Listen() (net.Listener, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, net.ErrClosed
	}
	raw, err := r.file.SyscallConn()
	if err != nil {
		return nil, err
	}
	var failed error
	if err := raw.Control(func(fd uintptr) { failed = syscall.Listen(int(fd), backlog) }); err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: r.Addr, Err: os.NewSyscallError("listen", failed)}
	}
	l, err := net.FileListener(r.file)
	if err != nil {
		return nil, err
	}
	r.listener = l
	return l, r.file.Close() // l has a descriptor of its own
}

// Close gives the port back. It may be called more than once.
func (r *Port) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.closed:
	case r.listener != nil:
		r.listener.Close()
	default:
		r.file.Close()
	}
	r.closed = true
}

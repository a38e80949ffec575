package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// RemoteAddr returns the peer's address.
func (c *Conn) RemoteAddr() string {
	if addr := c.proxied.Load(); addr != nil {
		return *addr
	}
	return c.remote
}

// IP returns the peer's address without the port.
func (c *Conn) IP() string {
	addr := c.RemoteAddr()
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr // not a TCP connection
	}
	if _, err := strconv.Atoi(port); err != nil {
		return addr
	}
	return host
}

// Addr returns the peer's IP address, or the zero value if it has none.
func (c *Conn) Addr() netip.Addr {
	addr, _ := netip.ParseAddr(c.IP())
	return addr
}

// HostPort returns the peer's host and port, or zero values if it has none.
func (c *Conn) HostPort() (ip string, port int) {
	host, text, err := net.SplitHostPort(c.RemoteAddr())
	if err != nil {
		return "", 0
	}
	port, _ = strconv.Atoi(text) // comes from an address, so it is a number
	return host, port
}

// SplitAdvertised splits host:port, and returns 0 for a missing port. An IPv6 address needs brackets even
// without a port. The returned host has no brackets.
func SplitAdvertised(hostport string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(hostport)
	var addrErr *net.AddrError
	if errors.As(err, &addrErr) && addrErr.Err == "missing port in address" {
		host, text, err = net.SplitHostPort(hostport + ":0")
	}
	if err != nil {
		return "", 0, err
	}
	if host == "" {
		return "", 0, errors.New("the host is missing")
	}
	if port, err = strconv.Atoi(text); err != nil || port < 0 || port > 65535 {
		return "", 0, fmt.Errorf("%q is not a port", text)
	}
	return host, port, nil
}

// ReachableHosts returns the hosts at which other machines can reach a listener on host. For a wildcard it
// returns the global unicast addresses of all interfaces, IPv4 first, or loopback if there are none. It omits
// IPv6 addresses if dual-stack sockets are unavailable. It always omits link-local addresses, which are
// useless without an interface name.
func ReachableHosts(host string) []string {
	if ip := net.ParseIP(host); host != "" && (ip == nil || !ip.IsUnspecified()) {
		return []string{host}
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		addrs = nil
	}
	var v4, v6 []string
	for _, addr := range addrs {
		network, ok := addr.(*net.IPNet)
		switch {
		case !ok || !network.IP.IsGlobalUnicast():
		case network.IP.To4() != nil:
			v4 = append(v4, network.IP.String())
		default:
			v6 = append(v6, network.IP.String())
		}
	}
	if len(v6) > 0 && !hasDualStack() {
		v6 = nil
	}
	if all := slices.Concat(v4, v6); len(all) > 0 {
		return all
	}
	return []string{"127.0.0.1"}
}

// SetRemoteAddr replaces the peer's address with the address that a proxy reports.
func (c *Conn) SetRemoteAddr(addr string) { c.proxied.Store(&addr) }

// LocalAddr returns the local address.
func (c *Conn) LocalAddr() string { return c.sock.nc.LocalAddr().String() }

// RandomPort as a port lets the kernel choose a free one.
const RandomPort = -1

// IsProxied reports whether a proxy has reported the peer's address.
func (c *Conn) IsProxied() bool { return c.proxied.Load() != nil }

// WithRemote returns nc with another remote address, or nc itself if remote is nil.
func WithRemote(nc net.Conn, remote net.Addr) net.Conn {
	if remote == nil {
		return nc
	}
	return remoteConn{nc, remote}
}

type remoteConn struct {
	net.Conn
	remote net.Addr
}

func (c remoteConn) RemoteAddr() net.Addr { return c.remote }

package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// RemoteAddr returns the address of the other side.
func (c *Conn) RemoteAddr() string {
	if addr := c.proxied.Load(); addr != nil {
		return *addr
	}
	return c.remote
}

// IP returns the address of the other side without its port.
func (c *Conn) IP() string {
	addr := c.RemoteAddr()
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr // no TCP connection
	}
	if _, err := strconv.Atoi(port); err != nil {
		return addr
	}
	return host
}

// Addr returns the address of the other side, which is not valid if that is no IP address.
func (c *Conn) Addr() netip.Addr {
	addr, _ := netip.ParseAddr(c.IP())
	return addr
}

// HostPort returns the address of the other side, if it has one.
func (c *Conn) HostPort() (ip string, port int) {
	host, text, err := net.SplitHostPort(c.RemoteAddr())
	if err != nil {
		return "", 0
	}
	port, _ = strconv.Atoi(text) // comes from an address, so it is a number
	return host, port
}

// SplitAdvertised splits host:port; a missing port is reported as 0. An IPv6 address has brackets in either case, of which
// the host has none.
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

// ReachableHosts returns the hosts at which others reach a listener on host. A wildcard address
// stands for the addresses of the machine's interfaces that reach beyond it, those of IPv4 first, or
// for loopback if there are no others. Those of IPv6 are left out where nobody can listen on them, and
// link-local ones always: they mean nothing without the name of the interface.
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
	if len(v6) > 0 && !hasBothFamilies() {
		v6 = nil
	}
	if all := slices.Concat(v4, v6); len(all) > 0 {
		return all
	}
	return []string{"127.0.0.1"}
}

// SetRemoteAddr replaces the address of the other side with the one that a proxy reports.
func (c *Conn) SetRemoteAddr(addr string) { c.proxied.Store(&addr) }

// LocalAddr returns the address of this side.
func (c *Conn) LocalAddr() string { return c.sock.nc.LocalAddr().String() }

// RandomPort as a port lets the kernel choose a free one.
const RandomPort = -1

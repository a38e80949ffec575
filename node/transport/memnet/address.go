package memnet

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
)

func loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// specific replaces a wildcard host with the loopback address.
func specific(addr netip.AddrPort) netip.AddrPort {
	if addr.Addr().IsUnspecified() {
		return netip.AddrPortFrom(loopback(), addr.Port())
	}
	return addr
}

// parse parses "host:port", and checks that network names the protocol.
func parse(protocol, network, addr string) (netip.AddrPort, error) {
	if network != protocol && network != protocol+"4" && network != protocol+"6" {
		return netip.AddrPort{}, net.UnknownNetworkError(network)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return netip.AddrPort{}, err
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: addr}
	}
	ip, err := netip.ParseAddr(cmp.Or(host, "0.0.0.0"))
	if host == "localhost" {
		ip = loopback()
	} else if err != nil {
		return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(number)), nil
}

// mustParseLink parses the argument of Break and Heal. A host alone gets port 0.
func mustParseLink(addr string) netip.AddrPort {
	if _, _, err := net.SplitHostPort(addr); err != nil {
		addr = net.JoinHostPort(addr, "0")
	}
	parsed, err := parse("tcp", "tcp", addr)
	if err != nil {
		panic("memnet: " + err.Error())
	}
	return specific(parsed)
}

package throttle

import "net/netip"

// Network returns the key for per-address limits. For IPv4 it is the address. For IPv6 it is the /64 prefix,
// because one party usually controls the whole prefix.
func Network(addr netip.Addr) netip.Addr {
	addr = addr.Unmap().WithZone("")
	if addr.Is6() {
		prefix, _ := addr.Prefix(64) // cannot fail for an IPv6 address
		return prefix.Addr()
	}
	return addr
}

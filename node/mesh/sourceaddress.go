package mesh

import (
	"context"
	"net"
	"net/netip"
	"time"

	"shoal/membership"
	"shoal/node/transport"
)

// sourceTimeout limits sourceAddress.
const sourceTimeout = 5 * time.Second

// sourceAddress returns the local address from which peers are reached, for a server that listens on a
// wildcard. A seed may be this machine's own name, which often resolves to loopback. So loopback is chosen
// only if all seeds are written as loopback addresses. ok is false if no usable address exists, as on a
// machine whose network is not up yet.
func sourceAddress(ctx context.Context, network Network, o *ClusterOptions) (host string, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()
	hosts := make([]string, 0, len(o.Join)+len(o.Routes))
	for _, seed := range o.Join {
		hosts = append(hosts, membership.SeedHost(seed))
	}
	for _, u := range o.Routes {
		hosts = append(hosts, u.Hostname())
	}
	var loopback []string
	for _, host := range hosts {
		source, err := sourceFor(ctx, network, host)
		switch {
		case err != nil:
		case !source.IsLoopback():
			return source.String(), true
		case isLoopback(host):
			loopback = append(loopback, source.String())
		}
	}
	if len(loopback) > 0 && len(loopback) == len(hosts) {
		return loopback[0], true
	}
	host = transport.ReachableHosts(o.Host)[0]
	return host, !isLoopback(host)
}

// sourceFor returns the address of this machine from which packets to host would be sent.
func sourceFor(ctx context.Context, network Network, host string) (netip.Addr, error) {
	// Connecting a UDP socket sends nothing, but chooses an address.
	nc, err := network.DialContext(ctx, "udp", net.JoinHostPort(host, "9"))
	if err != nil {
		return netip.Addr{}, err
	}
	defer nc.Close()
	return nc.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

// isLoopback reports whether a host is given as a loopback address.
func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

package node

import "shoal/node/transport"

// TLSOptions configure the encryption of a port.
type TLSOptions = transport.TLSOptions

const (
	// RandomPort as a port lets the kernel choose a free one.
	RandomPort = transport.RandomPort
	// DefaultTLSTimeout bounds a TLS handshake.
	DefaultTLSTimeout = transport.DefaultTLSTimeout
)

// ReachableHosts returns the hosts at which others reach a listener on host.
func ReachableHosts(host string) []string { return transport.ReachableHosts(host) }

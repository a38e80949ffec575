package mesh

import (
	"context"
	"net"
)

// Network opens all listeners and connections of a mesh. Its methods are those of [net.ListenConfig] and
// [net.Dialer], and its addresses are [*net.TCPAddr] and [*net.UDPAddr]. Package memnet has one in memory.
type Network interface {
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
	ListenPacket(ctx context.Context, network, addr string) (net.PacketConn, error)
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// sockets is the network of the operating system.
type sockets struct {
	net.ListenConfig
	net.Dialer
}

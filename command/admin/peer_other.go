//go:build !linux

package admin

import "net"

// peerUser returns the owner of the socket file at path, which is the user who listens on it. A server passes
// no path and gets an error, because it cannot identify its caller on these systems.
func peerUser(_ *net.UnixConn, path string) (int, error) { return ownerOf(path) }

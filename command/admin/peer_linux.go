package admin

import (
	"net"

	"golang.org/x/sys/unix"
)

// peerUser returns the user at the other end of a connection through the socket at path.
func peerUser(nc *net.UnixConn, _ string) (uid int, err error) {
	raw, err := nc.SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	if control := raw.Control(func(fd uintptr) {
		peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	}); control != nil {
		return 0, control
	}
	if err != nil {
		return 0, err
	}
	return int(peer.Uid), nil
}

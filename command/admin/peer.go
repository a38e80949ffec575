package admin

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// dial connects to an admin socket and checks that its owner can be trusted with secrets.
func dial(ctx context.Context, path string) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	if err := checkPeer(nc.(*net.UnixConn), path); err != nil {
		nc.Close()
		return nil, err
	}
	return nc, nil
}

// peerError reports that an untrusted user listens on a socket.
type peerError struct {
	path     string
	uid      int
	dirOwner int // user ID
}

func (e *peerError) Error() string {
	return fmt.Sprintf("%s belongs to user %d, but %s to user %d: anybody could pretend to be a server there; "+
		"put the server's --admin_socket in a directory that its user owns", e.path, e.uid, filepath.Dir(e.path), e.dirOwner)
}

// checkPeer returns an error unless the listener belongs to this user, to root or to the owner of the
// directory. Root can therefore control another user's server, but an attacker gains nothing by creating the
// socket first in a world-writable directory.
func checkPeer(nc *net.UnixConn, path string) error {
	uid, err := peerUser(nc, path)
	if err != nil {
		return fmt.Errorf("cannot identify the owner of the socket: %w", err)
	}
	if uid == 0 || uid == os.Getuid() {
		return nil
	}
	dirOwner, err := ownerOf(filepath.Dir(path))
	if err == nil && uid != dirOwner {
		err = &peerError{path, uid, dirOwner}
	}
	return err
}

// ownerOf returns the user that a file belongs to.
func ownerOf(path string) (int, error) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, err
	}
	return int(info.Sys().(*syscall.Stat_t).Uid), nil
}

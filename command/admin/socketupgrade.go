package admin

import (
	"context"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"shoal/command/upgrade"
)

// listenerName is the name of the admin socket in an [upgrade.Offer].
const listenerName = "admin"

// isServing reports whether s, which may be nil, is published.
func (s *Socket) isServing() bool { return s != nil && s.server != nil }

// Offer returns the listener for a new process, if there is one.
func (s *Socket) Offer() []upgrade.Listener {
	if !s.isServing() {
		return nil
	}
	return []upgrade.Listener{{Name: listenerName, Address: fileID(s.file), Socket: s.listener}}
}

// StopAccepting leaves new connections to the new process.
func (s *Socket) StopAccepting() {
	if s.isServing() {
		s.listener.Close()
		<-s.done
		s.server.SetKeepAlivesEnabled(false)
	}
}

// Finish waits for the commands that are under way, such as the upgrade itself. It removes the file only if the new
// process does not use it.
func (s *Socket) Finish(ctx context.Context) {
	if !s.isServing() {
		return
	}
	if !isLive(s.path) && s.ownsFile() {
		os.Remove(s.path)
	}
	s.conns.Wait(ctx, upgradeTimeout)
	s.server.Close()
}

// Inherit is like [Listen] for a process that takes over. It creates no file before [Socket.Publish], and uses the
// socket of the old process if the path is the same.
func Inherit(from *upgrade.Predecessor, flag string) (*Socket, error) {
	if flag == socketOff {
		return nil, nil
	}
	s := newSocket(flag)
	if old, ok := from.Take(func(l upgrade.Listener) bool { return l.Name == listenerName }); ok {
		s.listener, _ = old.Socket.(*net.UnixListener)
		s.inherited = old.Address
	}
	if s.optional || s.isInherited() {
		return s, nil
	}
	err := s.checkPath()
	if denied := unix.Access(s.dir, unix.W_OK); err == nil && denied != nil {
		err = fmt.Errorf("cannot create a socket in %s: %w", s.dir, denied)
	}
	if err != nil {
		s.Close()
		return nil, s.fail(err, nil)
	}
	return s, nil
}

// isInherited reports whether the file at the socket's path belongs to the listener of the old process.
func (s *Socket) isInherited() bool {
	info, err := os.Lstat(s.path)
	return err == nil && s.listener != nil && fileID(info) == s.inherited
}

// fileID identifies a file. Its path would not do, because two containers can mount it in different places.
func fileID(info os.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

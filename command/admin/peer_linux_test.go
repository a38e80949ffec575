package admin

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// TestAdminPeer connects as root to the sockets of another user.
func TestAdminPeer(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can switch users")
	}
	const somebody = 12345
	for _, tt := range []struct {
		name  string
		owner int // directory owner
		mode  os.FileMode
		fine  bool
	}{
		{"in a directory of the server's user", somebody, 0o755, true},
		{"in a world-writable directory", 0, 0o777 | os.ModeSticky, false},
		{"in a directory of a third user", somebody + 1, 0o777, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir, err := os.MkdirTemp("", "admin") // only root can enter the parent of t.TempDir
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			if err := os.Chown(dir, tt.owner, -1); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(dir, tt.mode); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(dir, "admin.sock")
			listener := listenAs(t, somebody, path)
			defer listener.Close()
			nc, err := dial(context.Background(), path)
			if err == nil {
				nc.Close()
			}
			if tt.fine != (err == nil) || err != nil && !strings.Contains(err.Error(), "belongs to user 12345") {
				t.Errorf("got %v", err)
			}
		})
	}
}

// listenAs listens on a Unix socket as another user.
func listenAs(t *testing.T, uid int, path string) (listener net.Listener) {
	t.Helper()
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with this goroutine
		const keep = ^uintptr(0)
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETRESUID, keep, uintptr(uid), keep); errno != 0 {
			err = errno
			return
		}
		listener, err = net.Listen("unix", path)
	}()
	<-done
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

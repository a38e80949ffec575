package command

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// adminOff is the value of --admin_socket that switches the socket off.
const adminOff = "off"

// maxSocketPath is the longest Unix socket path that every system accepts.
const maxSocketPath = 103

// adminDir returns the default directory for this user's admin sockets.
func adminDir() string {
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		return filepath.Join(dir, "shoal")
	}
	return filepath.Join(os.TempDir(), "shoal-"+strconv.Itoa(os.Getuid()))
}

// socketPath returns the path in dir of the socket for the server with the given client port.
func socketPath(dir string, port int) string { return filepath.Join(dir, strconv.Itoa(port)+".sock") }

// openAdminDir creates the socket directory and checks that it is private.
func openAdminDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("cannot make %s: %w", dir, cause(err))
	}
	return checkAdminDir(dir)
}

// checkAdminDir returns an error unless dir is private to this user.
func checkAdminDir(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return fmt.Errorf("cannot look at %s: %w", dir, cause(err))
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !info.IsDir() || !ok || int(owner.Uid) != os.Getuid() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s is not a directory of this user alone, so others could pretend to be a server there; "+
			"remove it, or set XDG_RUNTIME_DIR to another one", dir)
	}
	return nil
}

// adminSocket is the admin socket of a server. It starts listening in a temporary directory, gets its
// permissions, and only then moves to its path. A socket that refuses connections at that path is therefore
// always stale.
type adminSocket struct {
	path     string // empty until the client port is known
	dir      string
	optional bool  // the default socket; a failure is only logged
	openErr  error // reported after the server has started, because a failed start may have the same cause
	tempDir  string
	listener *net.UnixListener
	file     os.FileInfo // the file at path; nil until it is published
	server   *http.Server
	done     chan struct{} // closed when the serving goroutine has ended
}

// openAdminSocket opens the socket that flag, the value of --admin_socket, names. An empty flag selects the
// default path for the client port. It returns nil if the socket is switched off.
func openAdminSocket(flag string, port int) (*adminSocket, error) {
	a := &adminSocket{path: flag, dir: filepath.Dir(flag)}
	switch {
	case flag == adminOff:
		return nil, nil
	case flag == "":
		a.optional, a.dir = true, adminDir()
		if port > 0 {
			a.path = socketPath(a.dir, port)
		}
	}
	a.openErr = a.open()
	if a.openErr != nil && !a.optional {
		return nil, a.fail(a.openErr, nil)
	}
	return a, nil
}

// fail returns err as an error of --admin_socket. For an optional socket it logs err and returns nil.
func (a *adminSocket) fail(err error, log *slog.Logger) error {
	if a.optional {
		log.Warn("Commands such as shoal members cannot reach this server, see --admin_socket", "error", err)
		return nil
	}
	return fmt.Errorf("--admin_socket: %w", err)
}

func (a *adminSocket) open() error {
	if a.optional {
		if err := openAdminDir(a.dir); err != nil {
			return err
		}
	}
	if a.path != "" {
		if err := a.checkPath(); err != nil {
			return err
		}
	}
	tempDir, err := os.MkdirTemp(a.dir, ".s*") // with mode 0700
	if err != nil {
		return fmt.Errorf("cannot make a socket in %s: %w", a.dir, cause(err))
	}
	a.tempDir = tempDir
	path := filepath.Join(tempDir, "s")
	if len(path) > maxSocketPath {
		os.Remove(tempDir)
		return fmt.Errorf("%s is too long for the directory of a socket", a.dir)
	}
	a.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err == nil {
		a.listener.SetUnlinkOnClose(false)
		err = os.Chmod(path, 0o600)
	}
	if err != nil {
		a.close()
		return fmt.Errorf("cannot make a socket in %s: %w", a.dir, cause(err))
	}
	return nil
}

// checkPath returns an error if the socket cannot be placed at its path.
func (a *adminSocket) checkPath() error {
	if len(a.path) > maxSocketPath {
		return fmt.Errorf("%s is too long for a socket, %d bytes are possible", a.path, maxSocketPath)
	}
	info, err := os.Lstat(a.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("cannot look at %s: %w", a.path, cause(err))
	case info.Mode()&fs.ModeSocket == 0:
		return fmt.Errorf("%s is there and is no socket, take another path", a.path)
	case isLive(a.path):
		return fmt.Errorf("%s belongs to a server that runs, take another path", a.path)
	}
	return nil
}

// isLive reports whether a process listens on the socket.
func isLive(path string) bool {
	nc, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, fs.ErrNotExist)
	}
	nc.Close()
	return true
}

// publish moves the socket to its path and starts serving handler. port is the server's client port.
func (a *adminSocket) publish(port int, handler http.Handler, log *slog.Logger) error {
	if a.openErr != nil {
		return a.fail(a.openErr, log)
	}
	if a.path == "" {
		a.path = socketPath(a.dir, port)
	}
	err := a.checkPath()
	if err == nil {
		err = os.Rename(filepath.Join(a.tempDir, "s"), a.path)
	}
	if err == nil {
		a.file, err = os.Lstat(a.path)
	}
	if err != nil {
		a.close()
		return a.fail(err, log)
	}
	os.Remove(a.tempDir)
	a.server = &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ConnContext:       withCaller,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	a.done = make(chan struct{})
	go func() {
		defer close(a.done)
		if err := a.server.Serve(a.listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("The admin socket failed", "path", a.path, "err", err)
		}
	}()
	return nil
}

// close closes the socket and removes its file, unless another server has replaced the file.
func (a *adminSocket) close() {
	if a.server != nil {
		if info, err := os.Lstat(a.path); err == nil && os.SameFile(info, a.file) {
			os.Remove(a.path)
		}
		shutDown(a.server)
		<-a.done
		return
	}
	if a.listener != nil {
		a.listener.Close()
	}
	os.RemoveAll(a.tempDir)
}

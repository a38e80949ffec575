package admin

import (
	"context"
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

	"shoal/command/console"
	"shoal/command/upgrade"
)

// socketOff is the value of --admin_socket that switches the socket off.
const socketOff = "off"

// maxSocketPath is the longest Unix socket path that every system accepts.
const maxSocketPath = 103

// defaultDir returns the default directory for this user's admin sockets.
func defaultDir() string {
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		return filepath.Join(dir, "shoal")
	}
	return filepath.Join(os.TempDir(), "shoal-"+strconv.Itoa(os.Getuid()))
}

// socketPath returns the path in dir of the socket for the server with the given client port.
func socketPath(dir string, port int) string { return filepath.Join(dir, strconv.Itoa(port)+".sock") }

// createDir creates the socket directory and checks that it is private.
func createDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("cannot create %s: %w", dir, console.Cause(err))
	}
	return checkDir(dir)
}

// checkDir returns an error unless dir is private to this user.
func checkDir(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return fmt.Errorf("cannot access %s: %w", dir, console.Cause(err))
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !info.IsDir() || !ok || int(owner.Uid) != os.Getuid() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s is not a private directory of this user, so others could pretend to be a server there; "+
			"remove it, or set XDG_RUNTIME_DIR to another one", dir)
	}
	return nil
}

// Socket is the admin socket of a server. It starts listening in a temporary directory, gets its
// permissions, and only then moves to its path. A socket that refuses connections at that path is therefore
// always stale.
type Socket struct {
	path      string // empty until the client port is known
	dir       string
	optional  bool  // the default socket; a failure is only logged
	openErr   error // reported after the server has started, because a failed start may have the same cause
	tempDir   string
	inherited string // identifies the file of a listener from the old process
	conns     upgrade.HTTPConns
	listener  *net.UnixListener
	file      os.FileInfo // the file at path; nil until it is published
	server    *http.Server
	done      chan struct{} // closed when the serving goroutine has ended
}

// Listen opens the socket that flag, the value of --admin_socket, names. An empty flag selects the
// default path for the client port. It returns nil if the socket is switched off.
func Listen(flag string, port int) (*Socket, error) {
	if flag == socketOff {
		return nil, nil
	}
	s := newSocket(flag)
	if s.optional && port > 0 {
		s.path = socketPath(s.dir, port)
	}
	s.openErr = s.open()
	if s.openErr != nil && !s.optional {
		return nil, s.fail(s.openErr, nil)
	}
	return s, nil
}

func newSocket(flag string) *Socket {
	if flag == "" {
		return &Socket{optional: true, dir: defaultDir()}
	}
	return &Socket{path: flag, dir: filepath.Dir(flag)}
}

// fail returns err as an error of --admin_socket. For an optional socket it logs err and returns nil.
func (s *Socket) fail(err error, log *slog.Logger) error {
	if s.optional {
		log.Warn("Commands such as shoal members cannot reach this server, see --admin_socket", "error", err)
		return nil
	}
	return fmt.Errorf("--admin_socket: %w", err)
}

func (s *Socket) open() error {
	if s.optional {
		if err := createDir(s.dir); err != nil {
			return err
		}
	}
	if s.path != "" {
		if err := s.checkPath(); err != nil {
			return err
		}
	}
	tempDir, err := os.MkdirTemp(s.dir, ".s*") // with mode 0700
	if err != nil {
		return fmt.Errorf("cannot create a socket in %s: %w", s.dir, console.Cause(err))
	}
	s.tempDir = tempDir
	path := filepath.Join(tempDir, "s")
	if len(path) > maxSocketPath {
		os.Remove(tempDir)
		return fmt.Errorf("%s is too long for the directory of a socket", s.dir)
	}
	s.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err == nil {
		s.listener.SetUnlinkOnClose(false)
		err = os.Chmod(path, 0o600)
	}
	if err != nil {
		s.Close()
		return fmt.Errorf("cannot create a socket in %s: %w", s.dir, console.Cause(err))
	}
	return nil
}

// checkPath returns an error if the socket cannot be placed at its path.
func (s *Socket) checkPath() error {
	if len(s.path) > maxSocketPath {
		return fmt.Errorf("%s is too long for a socket, the limit is %d bytes", s.path, maxSocketPath)
	}
	info, err := os.Lstat(s.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("cannot access %s: %w", s.path, console.Cause(err))
	case info.Mode()&fs.ModeSocket == 0:
		return fmt.Errorf("%s exists and is not a socket, choose another path", s.path)
	case isLive(s.path):
		return fmt.Errorf("%s belongs to a running server, choose another path", s.path)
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

// Publish moves the socket to its path and starts serving commands. port is the server's client port.
func (s *Socket) Publish(port int, server *Server) error {
	log := server.Log
	if s.openErr != nil {
		return s.fail(s.openErr, log)
	}
	if s.path == "" {
		s.path = socketPath(s.dir, port)
	}
	err := s.place()
	if err == nil {
		s.file, err = os.Lstat(s.path)
	}
	if err != nil {
		s.Close()
		return s.fail(err, log)
	}
	os.Remove(s.tempDir)
	s.server = &http.Server{
		Handler:           server.handler(),
		ReadHeaderTimeout: 10 * time.Second,
		IdleTimeout:       2 * time.Minute,
		ConnContext:       withCaller,
		ConnState:         s.conns.Track,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	s.done = make(chan struct{})
	go func() {
		defer close(s.done)
		if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			log.Error("The admin socket failed", "path", s.path, "err", err)
		}
	}()
	return nil
}

// place puts a listening socket at the path.
func (s *Socket) place() error {
	if s.isInherited() {
		return nil
	}
	if s.tempDir == "" { // the old process had another socket, or none
		s.Close()
		if err := s.open(); err != nil {
			return err
		}
	}
	if err := s.checkPath(); err != nil {
		return err
	}
	return os.Rename(filepath.Join(s.tempDir, "s"), s.path)
}

// ownsFile reports whether the file at the path is still the published one.
func (s *Socket) ownsFile() bool {
	info, err := os.Lstat(s.path)
	return err == nil && os.SameFile(info, s.file)
}

// closeTimeout limits the wait for responses in progress, such as the response to the command that stops the server.
const closeTimeout = 500 * time.Millisecond

// Close closes the socket and removes its file, unless another server has replaced the file.
func (s *Socket) Close() {
	if s.server != nil {
		if s.ownsFile() {
			os.Remove(s.path)
		}
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		if s.server.Shutdown(ctx) != nil {
			s.server.Close()
		}
		<-s.done
		return
	}
	if s.listener != nil {
		s.listener.Close()
	}
	os.RemoveAll(s.tempDir)
}

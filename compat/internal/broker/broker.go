package broker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// startTimeout and stopTimeout limit the wait for a server. Starting and stopping normally take tens of
// milliseconds.
const (
	startTimeout = 20 * time.Second
	stopTimeout  = 20 * time.Second
)

// Server is a running process.
type Server struct {
	// Kind is the program.
	Kind Kind
	// Addr is the host:port for clients, once it is ready.
	Addr string
	// Cluster is the host:port for routes, or empty.
	Cluster string
	// Monitor is the URL for monitoring, or empty.
	Monitor string
	// WebSocket is the URL for WebSocket clients, or empty.
	WebSocket string

	dir     string
	command *exec.Cmd
	log     logBuffer
	exited  chan struct{}
	exitErr error
}

// Start runs a server on 127.0.0.1 with the settings, on a random port unless they name one, and
// returns when it accepts clients.
func Start(kind Kind, settings Settings) (*Server, error) {
	dir, err := os.MkdirTemp("", "compat-"+kind.Name+"-")
	if err != nil {
		return nil, err
	}
	if settings["port"] == "" {
		settings = settings.With("port", "-1")
	}
	if _, ok := settings["cluster_name"]; ok {
		port, err := FreePort()
		if err != nil {
			return nil, err
		}
		settings = settings.With("cluster_listen", "127.0.0.1:"+port)
	}
	arguments, err := kind.arguments(settings, dir)
	if err != nil {
		return nil, err
	}
	s, err := launch(kind, dir, append(arguments, "-a", "127.0.0.1", "--ports_file_dir", dir))
	if err != nil {
		return nil, err
	}
	s.Cluster = settings["cluster_listen"]
	if err := s.WaitReady(); err != nil {
		return nil, errors.Join(err, s.Kill())
	}
	return s, nil
}

// LaunchPlain starts a server with exactly the given arguments and does not wait for it.
func LaunchPlain(kind Kind, arguments ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "compat-"+kind.Name+"-")
	if err != nil {
		return nil, err
	}
	return launch(kind, dir, arguments)
}

// Launch starts a server and does not wait for it. The arguments should be flags that both kinds of server
// accept. A config that is not blank is passed as a config file.
func Launch(kind Kind, config string, arguments ...string) (*Server, error) {
	dir, err := os.MkdirTemp("", "compat-"+kind.Name+"-")
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(config) != "" {
		file := filepath.Join(dir, "server.conf")
		if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
			return nil, err
		}
		arguments = append([]string{"-c", file}, arguments...)
	}
	return launch(kind, dir, append(slices.Clone(arguments), "--ports_file_dir", dir))
}

// Reconfigure replaces the config file of a server that was launched with one, and sends SIGHUP to reload it.
func (s *Server) Reconfigure(config string) error {
	if err := os.WriteFile(filepath.Join(s.dir, "server.conf"), []byte(config), 0o600); err != nil {
		return err
	}
	return s.Signal(syscall.SIGHUP)
}

func launch(kind Kind, dir string, arguments []string) (*Server, error) {
	binary, err := kind.Binary()
	if err != nil {
		return nil, err
	}
	s := &Server{Kind: kind, dir: dir, command: exec.Command(binary, arguments...), exited: make(chan struct{})}
	s.command.Stdout, s.command.Stderr = &s.log, &s.log
	// The kernel kills the server if the test binary dies.
	s.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.command.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", kind.Name, err)
	}
	go func() {
		s.exitErr = s.command.Wait()
		close(s.exited)
	}()
	return s, nil
}

// WaitReady polls for the ports file, which a server writes when it accepts clients.
func (s *Server) WaitReady() error {
	tick := time.NewTicker(8 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(startTimeout)
	for !s.readPorts() {
		select {
		case <-tick.C:
		case <-s.exited:
			return fmt.Errorf("%s exited during startup (%v), its log:\n%s", s.Kind.Name, s.exitErr, s.Log())
		case <-deadline:
			return fmt.Errorf("%s wrote no ports file in %v, its log:\n%s", s.Kind.Name, startTimeout, s.Log())
		}
	}
	return nil
}

// readPorts reads the addresses from the ports file. It reports false while the file is missing or
// incomplete.
func (s *Server) readPorts() bool {
	files, _ := filepath.Glob(filepath.Join(s.dir, "*_"+strconv.Itoa(s.PID())+".ports"))
	if len(files) == 0 {
		return false
	}
	content, err := os.ReadFile(files[0])
	if err != nil {
		return false
	}
	var ports struct{ Nats, Monitoring, WebSocket []string }
	if json.Unmarshal(content, &ports) != nil || len(ports.Nats) == 0 {
		return false
	}
	if len(ports.Monitoring) > 0 {
		s.Monitor = ports.Monitoring[0]
	}
	if len(ports.WebSocket) > 0 {
		s.WebSocket = ports.WebSocket[0]
	}
	_, s.Addr, _ = strings.Cut(ports.Nats[0], "://")
	return true
}

// PID is the process ID.
func (s *Server) PID() int { return s.command.Process.Pid }

// URL returns the nats:// URL for clients.
func (s *Server) URL() string { return "nats://" + s.Addr }

// Port is the client port.
func (s *Server) Port() string { return s.Addr[strings.LastIndexByte(s.Addr, ':')+1:] }

// Log returns what the process has printed.
func (s *Server) Log() string { return s.log.String() }

// Alive reports whether the process runs.
func (s *Server) Alive() bool {
	select {
	case <-s.exited:
		return false
	default:
		return true
	}
}

// ExitErr returns the exit error of the process. It is nil if the process is running or exited with status 0.
func (s *Server) ExitErr() error {
	if s.Alive() {
		return nil
	}
	return s.exitErr
}

// Signal sends the process a signal.
func (s *Server) Signal(signal os.Signal) error { return s.command.Process.Signal(signal) }

// Stop sends SIGTERM and waits for the process to exit. It returns an error with the server's log if the
// process had already exited, does not exit in time, or exits with a nonzero status.
func (s *Server) Stop() error {
	if !s.Alive() {
		defer os.RemoveAll(s.dir)
		return fmt.Errorf("%s exited unexpectedly (%v), its log:\n%s", s.Kind.Name, s.exitErr, s.Log())
	}
	if err := s.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return s.WaitStopped(stopTimeout)
}

// WaitStopped waits for the process to exit after a signal. It returns an error with the server's log on a
// timeout or a nonzero exit status.
func (s *Server) WaitStopped(timeout time.Duration) error {
	defer os.RemoveAll(s.dir)
	select {
	case <-s.exited:
	case <-time.After(timeout):
		return errors.Join(fmt.Errorf("%s did not exit within %v, its log:\n%s", s.Kind.Name, timeout, s.Log()), s.Kill())
	}
	if s.exitErr != nil {
		return fmt.Errorf("%s stopped with %w, its log:\n%s", s.Kind.Name, s.exitErr, s.Log())
	}
	return nil
}

// Kill ends the process with SIGKILL, as a crash would.
func (s *Server) Kill() error {
	defer os.RemoveAll(s.dir)
	if err := s.command.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-s.exited
	return nil
}

// RSS returns the resident memory of the process in bytes, read from /proc.
func (s *Server) RSS() (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.PID()))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kib, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(rest), " kB"))
			return kib << 10, err
		}
	}
	return 0, errors.New("no VmRSS in the process status")
}

// maxLogSize limits how many bytes of a server's log are kept.
const maxLogSize = 256 << 10

// logBuffer keeps the most recent output of a process.
type logBuffer struct {
	mutex sync.Mutex
	text  bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.text.Len() > maxLogSize {
		b.text.Next(b.text.Len() - maxLogSize/2)
	}
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.text.String()
}

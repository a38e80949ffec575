package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
	"shoal/node/certs/certtest"
)

// patience limits the wait for anything that normally takes milliseconds.
const patience = 30 * time.Second

const serverName = "tested"

// server is the server that is upgraded, with its peers. Unlike a [broker.Server], it outlives its first process.
type server struct {
	*checker
	home                     string
	addr, webSocket, monitor string
	tls                      *tls.Config
	peers                    []*broker.Server // none, or a shoal node and a nats-server

	first   *exec.Cmd // leads the process group of all its successors
	pids    []int     // of all processes that have served
	repeats int       // upgrades that missed their deadline
}

// startServer starts the old program. It has peers unless r is nil.
func (c *checker) startServer(r *routes) (_ *server, err error) {
	s := &server{checker: c}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if s.home, err = os.MkdirTemp(c.dir, ""); err != nil {
		return nil, err
	}
	var ports [6]string
	for i := range ports {
		if ports[i], err = broker.FreePort(); err != nil {
			return nil, err
		}
	}
	tlsBlock, err := s.issueCertificate()
	if err != nil {
		return nil, err
	}
	s.addr, s.webSocket, s.monitor = "127.0.0.1:"+ports[0], "127.0.0.1:"+ports[1], "http://127.0.0.1:"+ports[2]
	config := accounts + tlsBlock + fmt.Sprintf("allow_non_tls: true\n"+
		"websocket { listen: %q, no_tls: true, compression: true, handshake_timeout: \"5m\" }\n", s.webSocket)
	if r != nil {
		config += r.config(tlsBlock, ports[3], ports[4])
		// The server dials the shoal node and is dialed by the nats-server.
		if err := s.startPeer(broker.Shoal.At(c.programs[1]), r.config(tlsBlock, ports[4], "")); err != nil {
			return nil, err
		}
	}
	if err := s.launch(config, "-p", ports[0], "-m", ports[2]); err != nil {
		return nil, err
	}
	if r != nil {
		err = s.startPeer(broker.Oracle, r.config(tlsBlock, ports[5], ports[3]))
	}
	return s, err
}

func (s *server) path(name string) string { return filepath.Join(s.home, name) }

// issueCertificate sets s.tls for clients, and returns the tls block for servers.
func (s *server) issueCertificate() (string, error) {
	authority, err := certtest.New(s.home)
	if err != nil {
		return "", err
	}
	cert, err := authority.Issue("server", nil)
	if err != nil {
		return "", err
	}
	root, err := os.ReadFile(authority.CAFile)
	s.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	s.tls.RootCAs.AppendCertsFromPEM(root)
	return fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q, timeout: 300 }\n", cert.CertFile, cert.KeyFile, authority.CAFile), err
}

func (s *server) startPeer(kind broker.Kind, config string) error {
	peer, err := broker.Launch(kind, accounts+config, "-a", "127.0.0.1", "-p", "-1", "-m", "-1", "-n", kind.Name, "-D", "-l", s.path(kind.Name+".log"))
	if err != nil {
		return err
	}
	s.peers = append(s.peers, peer)
	return peer.WaitReady()
}

func (s *server) launch(config string, flags ...string) error {
	if err := errors.Join(os.WriteFile(s.path("conf"), []byte(config), 0o600), os.Symlink(s.programs[0], s.path("shoal"))); err != nil {
		return err
	}
	log, err := os.Create(s.path("log"))
	if err != nil {
		return err
	}
	defer log.Close()
	first := exec.Command(s.path("shoal"), append(flags, "-c", s.path("conf"), "-a", "127.0.0.1", "-n", serverName,
		"--no_balance", "-P", s.path("pid"), "--admin_socket", s.path("sock"))...)
	first.Env = append(os.Environ(), standInVariable+"="+s.home)
	first.Stdout, first.Stderr, first.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := first.Start(); err != nil {
		return err
	}
	s.first = first
	return s.explain(mesh.Poll(patience, s.notePID))
}

// notePID appends the process in the pid file to s.pids. It fails if that is not a new one.
func (s *server) notePID() error {
	pid, err := strconv.Atoi(strings.TrimSpace(s.read("pid")))
	if err != nil || slices.Contains(s.pids, pid) {
		return errors.New("the pid file names no new process")
	}
	s.pids = append(s.pids, pid)
	return nil
}

// read returns the content of a file in the server's directory, or "".
func (s *server) read(name string) string {
	text, _ := os.ReadFile(s.path(name))
	return string(text)
}

// explain adds the end of the server's log to an error.
func (s *server) explain(err error) error {
	if err == nil {
		return nil
	}
	lines := strings.Split(s.read("log"), "\n")
	return fmt.Errorf("%w\nthe end of %s:\n%s", err, s.path("log"), strings.Join(lines[max(0, len(lines)-12):], "\n"))
}

// stop kills all processes.
func (s *server) stop() {
	if s.first != nil {
		_ = syscall.Kill(-s.first.Process.Pid, syscall.SIGKILL)
		_ = s.first.Wait()
	}
	for _, peer := range s.peers {
		_ = peer.Kill()
	}
}

// nextProgram returns the build that is not running.
func (s *server) nextProgram() string { return s.programs[len(s.pids)%2] }

// command runs `shoal upgrade FILE`.
func (s *server) command(ctx context.Context, file string) (string, error) {
	text, err := output(exec.CommandContext(ctx, s.programs[1], "upgrade", "--node", s.path("sock"), file))
	s.logf("%s", text)
	return text, err
}

// missedDeadline matches the error of an upgrade that was given up because the pause took too long.
var missedDeadline = regexp.MustCompile(`in time`)

// maxRepeats limits the attempts of one upgrade. On a busy machine the server rightly gives some up.
const maxRepeats = 30

// repeat runs a command again while its upgrade misses the deadline.
func (s *server) repeat(command func() (string, error)) (string, error) {
	text, err := command()
	for try := 0; err != nil && missedDeadline.MatchString(text) && try < maxRepeats; try++ {
		s.repeats++
		text, err = command()
	}
	return text, err
}

// upgrade hands over to the other build, and returns what the command has printed.
func (s *server) upgrade(ctx context.Context) (string, error) {
	return s.upgradeBy(func() (string, error) { return s.command(ctx, s.nextProgram()) })
}

// upgradeBy is upgrade with another way to run the command.
func (s *server) upgradeBy(command func() (string, error)) (string, error) {
	file := s.nextProgram()
	text, err := s.repeat(command)
	if err == nil {
		err = s.notePID()
	}
	if err != nil {
		return "", err
	}
	runs, _ := os.Stat(fmt.Sprintf("/proc/%d/exe", s.pids[len(s.pids)-1]))
	if want, _ := os.Stat(file); !os.SameFile(runs, want) {
		return "", fmt.Errorf("the process in the pid file does not run %s", file)
	}
	return text, nil
}

// awaitOldProcesses waits until only the last process is left, and the first, which stays for its parent.
func (s *server) awaitOldProcesses() error {
	return mesh.Poll(patience, func() (err error) {
		for _, pid := range s.pids[1 : len(s.pids)-1] {
			err = errors.Join(err, checkEnded(pid))
		}
		return err
	})
}

func checkEnded(pid int) error {
	if privateMemory(pid) > 0 {
		return fmt.Errorf("process %d has nothing left to do, but still runs", pid)
	}
	return nil
}

// privateMemory returns the resident bytes of a process that no file backs, or 0 if it has ended.
func privateMemory(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib int
	_, _ = fmt.Sscan(rest, &kib)
	return kib << 10
}

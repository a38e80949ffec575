package command

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

func TestAdminSocket(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "admin")
	s := startServer(t, "--admin_socket", path)
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info, err)
	}
	if status, stdout, stderr := runCommand("", "members", "--node", path); status != 0 || !strings.Contains(stdout, "active") {
		t.Errorf("%s%s", stdout, stderr)
	}
	t.Setenv("SHOAL_NODE", path)
	if status, stdout, stderr := runCommand("", "members"); status != 0 || !strings.Contains(stdout, "active") {
		t.Errorf("with SHOAL_NODE: %s%s", stdout, stderr)
	}
	second := startProcess(t, "-a", "127.0.0.1", "-p", "-1", "--admin_socket", path)
	if status := second.wait(); status != 1 {
		t.Errorf("status %d", status)
	}
	if want := "shoal: --admin_socket: " + path + " belongs to a running server, choose another path\n"; second.err.String() != want {
		t.Errorf("got %q", second.err.String())
	}
	s.signal(syscall.SIGKILL)
	s.wait()
	if status, _, stderr := runCommand("", "members", "--node", path); status != 1 || !strings.Contains(stderr, "no server listens") {
		t.Errorf("a socket that was left behind: %s", stderr)
	}
	s = startServer(t, "--admin_socket", path)
	if status, _, stderr := runCommand("", "members", "--node", path); status != 0 {
		t.Error(stderr)
	}
	s.signal(syscall.SIGTERM)
	s.wait()
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("there are still %v", left)
	}
	off := startServer(t, "--admin_socket", "off")
	if got := off.adminError("members"); !strings.Contains(got, "there is no socket") {
		t.Errorf("got %q", got)
	}
}

// TestServerSelection checks how commands choose a server without --node.
func TestServerSelection(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_RUNTIME_DIR", dir)
	members := func() (int, string, string) { return runCommand("", "members") }
	if status, _, stderr := members(); status != 1 || !strings.Contains(stderr, "no server of this user runs here") {
		t.Errorf("none: %s", stderr)
	}
	one := startServer(t)
	if info, err := os.Stat(filepath.Join(dir, "shoal")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("mode %v, %v", info, err)
	}
	if status, _, stderr := members(); status != 0 {
		t.Errorf("one: %s", stderr)
	}
	two := startServer(t)
	if status, _, stderr := members(); status != 1 || !strings.Contains(stderr, one.port()) || !strings.Contains(stderr, two.port()) {
		t.Errorf("two: %s", stderr)
	}
	one.signal(syscall.SIGKILL)
	one.wait()
	if status, _, stderr := members(); status != 0 {
		t.Errorf("one was killed: %s", stderr)
	}
	if err := os.Chmod(filepath.Join(dir, "shoal"), 0o755); err != nil {
		t.Fatal(err)
	}
	open := startServer(t)
	eventually(t, "a directory of others is refused", func() bool {
		return strings.Contains(open.err.String(), "is not a private directory of this user")
	})
}

// TestForeignAdminDir checks that no key is sent to an impostor in a world-writable socket directory.
func TestForeignAdminDir(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	dir := filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "shoal")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "4222.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int32
	impostor := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = w.Write([]byte("{}"))
	})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = impostor.Serve(listener)
	}()
	defer func() {
		impostor.Close()
		<-ended
	}()

	_, key, _ := runCommand("", "keys", "generate")
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, where := range [][]string{{"--node", "4222"}, {"--node", socket}, nil} {
		status, _, stderr := runCommand("", append([]string{"keys", "install", file}, where...)...)
		if status != 1 || !strings.Contains(stderr, dir+" is not a private directory of this user") {
			t.Errorf("%v: status %d, %s", where, status, stderr)
		}
	}
	if n := requests.Load(); n > 0 {
		t.Errorf("the impostor received %d requests", n)
	}
}

package command

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/command/secrets"
	"shoal/node/monitor"
)

// upgrade runs shoal upgrade, reads the new ports file and returns the PID of the new process.
func (s *server) upgrade(args ...string) (pid int) {
	s.t.Helper()
	status, out, errs := runCommand("", append([]string{"upgrade", "--node", s.port()}, args...)...)
	_, rest, _ := strings.Cut(out, ": process ")
	if _, err := fmt.Sscan(rest, &pid); status != 0 || err != nil {
		s.t.Fatalf("upgrade: status %d: %s%s", status, out, errs)
	}
	next, _ := os.FindProcess(pid)
	s.t.Cleanup(func() { _ = next.Kill() })
	files, _ := filepath.Glob(filepath.Join(s.dir, "*"))
	if len(files) != 1 || !strings.HasSuffix(files[0], fmt.Sprintf("_%d.ports", pid)) {
		s.t.Fatalf("the ports directory of process %d has %v", pid, files)
	}
	s.urls = portURLs{}
	if err := json.Unmarshal([]byte(readFile(s.t, files[0])), &s.urls); err != nil {
		s.t.Fatal(err)
	}
	return pid
}

// steadyClient connects a client that never reconnects. check fails the test unless its subscription still works.
func steadyClient(t *testing.T, url string, options ...nats.Option) (nc *nats.Conn, check func()) {
	t.Helper()
	nc, err := nats.Connect(url, append(options, nats.NoReconnect(), nats.Timeout(testTimeout))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	subject := nats.NewInbox()
	if _, err := nc.Subscribe(subject, func(m *nats.Msg) { _ = m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	check = func() {
		t.Helper()
		if _, err := nc.Request(subject, nil, testTimeout); err != nil {
			t.Fatalf("the client no longer works: %v", err)
		}
	}
	check()
	return nc, check
}

// writeProgram writes an executable file. No fork may happen meanwhile, because the child would keep the file busy.
func writeProgram(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "program")
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func TestUpgradeKeepsEndpointsAndFigures(t *testing.T) {
	t.Setenv(systemPasswordVariable, "system")
	pidFile := filepath.Join(t.TempDir(), "pid")
	s := startServer(t, "-P", pidFile, "-m", "-1", "--profile", "-1", "--sys_user", "sys")
	_, check := steadyClient(t, s.url())
	sys, _ := steadyClient(t, s.url(), nats.UserInfo("sys", "system"))
	urls, sequence := s.urls, 0
	for round := 1; round <= 3; round++ {
		slow := dialTCP(t, strings.TrimPrefix(s.urls.Monitoring[0], "http://"))
		fmt.Fprint(slow, "GET /varz HTTP/1.0\r\n")
		fetch(t, s.urls.Monitoring[0]+"/connz")
		pid := s.upgrade()
		fmt.Fprint(slow, "\r\n")
		if r, err := http.ReadResponse(bufio.NewReader(slow), nil); err != nil || r.StatusCode != http.StatusOK {
			t.Errorf("the request that was under way got %v, %v", r, err)
		}
		check()
		if got := readFile(t, pidFile); got != strconv.Itoa(pid) || !reflect.DeepEqual(s.urls, urls) {
			t.Errorf("process %d: the pid file has %s, and the URLs are %v, were %v", pid, got, s.urls, urls)
		}
		fetch(t, s.urls.Profile[0]+"/debug/pprof/")
		var varz monitor.Varz
		if s.page("/varz", &varz); varz.HTTPRequests["/connz"] != int64(round) {
			t.Errorf("round %d: the request counts are %v", round, varz.HTTPRequests)
		}
		var got struct{ Server struct{ Seq int } }
		m, err := sys.Request("$SYS.REQ.SERVER.PING", nil, testTimeout)
		if err != nil || json.Unmarshal(m.Data, &got) != nil || got.Server.Seq <= sequence {
			t.Errorf("sequence %d after %d, %v", got.Server.Seq, sequence, err)
		}
		sequence = got.Server.Seq
	}
	s.admin("leave", "--now")
	if status := s.wait(); status != 0 || exists(pidFile) || exists(s.socket()) {
		t.Errorf("status %d; pid file left: %v; socket left: %v", status, exists(pidFile), exists(s.socket()))
	}
}

func TestUpgradeChangesEndpoints(t *testing.T) {
	dir := os.Getenv("XDG_RUNTIME_DIR") // short enough for a socket
	first, second, socket := dir+"/first.pid", dir+"/second.pid", dir+"/moved"
	file := writeConfig(t, fmt.Sprintf("http: '127.0.0.1:-1', pid_file: %q", first))
	s := startServer(t, "-c", file)
	dashboard := s.urls.Monitoring[0]
	port := dashboard[strings.LastIndex(dashboard, ":"):]

	rewrite(t, file, fmt.Sprintf("http: 'localhost%s', pid_file: %q, prof_port: -1, admin_socket: %q", port, second, socket))
	s.upgrade("--if-needed") // a reload cannot move the admin socket
	fetch(t, dashboard+"/varz")
	fetch(t, s.urls.Profile[0]+"/debug/pprof/")
	eventually(t, "only the new files exist", func() bool { return !exists(first) && exists(second) && !exists(s.socket()) })

	rewrite(t, file, "")
	s.upgrade("--node", socket)
	eventually(t, "the files are gone", func() bool { return !exists(second) && !exists(socket) })
	if slices.Contains(s.urls.Monitoring, dashboard) || s.urls.Profile != nil {
		t.Errorf("URLs %v", s.urls)
	}
	rewrite(t, file, "ping_max: 7")
	wantText(t, s.admin("upgrade", "--if-needed"), "runs this program already; reloaded, 1 option changed")
}

func TestUpgradeFollowsLinks(t *testing.T) {
	link := filepath.Join(t.TempDir(), filepath.Base(binary))
	if err := os.Symlink(binary, link); err != nil {
		t.Fatal(err)
	}
	s := startServerBy(t, exec.Command(link))
	next := writeProgram(t, fmt.Sprintf("#!/bin/sh\n: >$0.ran\nexec %s \"$@\"", binary))
	if err := errors.Join(os.Remove(link), os.Symlink(next, link)); err != nil {
		t.Fatal(err)
	}
	if s.upgrade("--if-needed"); !exists(link + ".ran") {
		t.Error("the upgrade did not follow the link")
	}
	wantText(t, s.admin("upgrade", "--check"), "("+link+")")
	s.upgrade(binary)
	wantText(t, s.admin("upgrade", "--check"), "("+binary+")")
}

func TestUpgradePassesSecretsPrivately(t *testing.T) {
	key, _ := mustRun(t, "", "keys", "generate")
	t.Setenv(secrets.GossipKeyVariable, key)
	first, _ := startFirst(t)
	token, _ := first.invite("--token")
	cmd := exec.Command(binary)
	cmd.Stdin = strings.NewReader(token)
	s := startServerBy(t, cmd, "--invite", "-", "--cluster", "nats://127.0.0.1:-1", "--auth", "s3cret")
	bothHaveKey := func() bool { return strings.Contains(s.admin("keys", "list"), "2 of 2") }
	eventually(t, "the servers gossip", bothHaveKey)
	s.admin("keys", "rotate", "--yes")
	keys := s.admin("keys", "list")
	spy := writeProgram(t, fmt.Sprintf("#!/bin/sh\n{ echo \"$@\"; env; } >>$0.saw\nexec %s \"$@\"", binary))
	s.upgrade(spy)
	s.upgrade()
	if saw := readFile(t, spy+".saw"); strings.Contains(saw, "s3cret") || strings.Contains(saw, strings.TrimSpace(token)) {
		t.Error("the arguments or the environment contain a secret")
	}
	steadyClient(t, s.url(), nats.Token("s3cret"))
	wantText(t, greeting(t, s.url()), `"auth_required":true`)
	eventually(t, "both servers have the rotated key", func() bool { return s.admin("keys", "list") == keys })
}

// describeFiles lists the files in dirs with their sizes and times.
func describeFiles(dirs ...string) (text string) {
	for _, dir := range dirs {
		_ = filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
			if err == nil {
				text += fmt.Sprintln(path, info.Size(), info.ModTime())
			}
			return nil
		})
	}
	return text
}

func TestFailedUpgradeChangesNothing(t *testing.T) {
	dir, file := t.TempDir(), writeConfig(t, "")
	s := startServer(t, "-c", file, "-P", dir+"/pid")
	_, check := steadyClient(t, s.url())
	before := describeFiles(dir, s.dir, s.socket())
	busy := httptest.NewServer(nil)
	defer busy.Close()
	for _, tt := range []struct{ program, config, want string }{
		{"/nowhere", "", "the server finds no file /nowhere"},
		{dir, "", "is not a file"},
		{file, "", "may not run"},
		{writeProgram(t, "text"), "", "is not a program"},
		{writeProgram(t, "\x7fELF"), "", "another kind of machine"},
		{writeProgram(t, "#!/nowhere\n"), "", "needs an interpreter"},
		{writeProgram(t, "#!/bin/sh\necho a; echo b; exit 3"), "", `is not a working shoal: it wrote "a" and exited with status 3`},
		{writeProgram(t, "#!/bin/sh\nkill $$"), "", "was ended by signal 15"},
		{writeProgram(t, "#!/bin/sh\necho some noise >&3"), "", "does not speak the handover protocol"},
		{writeProgram(t, "#!/bin/sh\necho shoal: --successor_of: unknown flag >&2"), "", "too old"},
		{writeProgram(t, "#!/bin/sh\n"+binary+" \"$@\"; exit"), "", "a script must use exec"},
		{binary, "max_payload: lots\nping_max: few", file + ":1:"},
		{binary, "server_name: other", "name"},
		{binary, "tls { cert_file: '/nowhere', key_file: '/nowhere' }", "/nowhere"},
		{binary, "admin_socket: '/nowhere/s'", "cannot create a socket in /nowhere"},
		{binary, fmt.Sprintf("http: %q", busy.Listener.Addr()), "is in use"},
		{binary, fmt.Sprintf("cluster { authorization { password_file: %q } }", dir+"/new"), "does not create a new password"},
	} {
		rewrite(t, file, tt.config)
		status, _, got := runCommand("", "upgrade", "--node", s.port(), tt.program)
		if status != 1 || !strings.Contains(got, tt.want) || strings.Count(got, "\n") != 1 || !strings.HasSuffix(got, "runs as before\n") {
			t.Errorf("status %d, %q, want one line with %q", status, got, tt.want)
		}
	}
	rewrite(t, file, "")
	wantText(t, s.admin("upgrade", "--check"), "nothing has changed")
	check()
	if after := describeFiles(dir, s.dir, s.socket()); after != before {
		t.Errorf("the files were\n%sand are\n%s", before, after)
	}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", s.cmd.Process.Pid))
	for _, list := range lists {
		if children, _ := os.ReadFile(list); len(children) > 0 {
			t.Errorf("the server still has the children %s", children)
		}
	}
}

func TestSignalInterruptsUpgrade(t *testing.T) {
	s := startServer(t)
	hangs := writeProgram(t, "#!/bin/sh\n: >$0.ran\nexec sleep 60")
	command := startProcess(t, "upgrade", "--node", s.port(), hangs)
	eventually(t, "the program runs", func() bool { return exists(hangs + ".ran") })
	wantText(t, s.adminError("upgrade"), "another upgrade")
	s.signal(syscall.SIGTERM)
	if s.wait() != 0 || command.wait() != 1 {
		t.Errorf("the server ended with %d, and the command with %d", s.status, command.status)
	}
}

func TestHealthChecksPassDuringUpgrades(t *testing.T) {
	s := startServer(t, "-m", "-1", "--store_dir", t.TempDir())
	url := s.urls.Monitoring[0] + "/healthz"
	for range 3 {
		command := startProcess(t, "upgrade", "--node", s.port())
		eventually(t, "the upgrade ends", func() bool {
			if status, body := fetch(t, url); status != http.StatusOK {
				t.Errorf("status %d: %s", status, body)
			}
			return command.out.String() != ""
		})
	}
}

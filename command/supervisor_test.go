package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"syscall"
	"testing"
)

// webSocketArgs give a server clients that an upgrade must relay.
var webSocketArgs = []string{"--ws_port", "-1", "--ws_no_tls"}

func awaitReaped(t *testing.T, pid int) {
	t.Helper()
	eventually(t, "the old process is gone", func() bool { return syscall.Kill(pid, 0) != nil })
}

func TestWaiterStandsForTheServer(t *testing.T) {
	for _, tt := range []struct {
		name     string
		toWaiter bool
		signal   syscall.Signal
		status   int
		log      string
	}{
		{"interrupt", true, syscall.SIGINT, 0, "Server Exiting"},
		{"dump", true, syscall.SIGQUIT, 2, "goroutine "},
		{"server killed", false, syscall.SIGKILL, 137, ""},
		{"waiter killed", true, syscall.SIGKILL, -1, "was killed, so the server stops"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := startServer(t, webSocketArgs...)
			second := s.upgrade()
			s.upgrade()
			awaitReaped(t, second)
			_, check := steadyClient(t, s.urls.WebSocket[0]) // keeps the parent of the last process alive
			pid := s.upgrade()
			check()
			if tt.toWaiter {
				pid = s.cmd.Process.Pid
			}
			_ = syscall.Kill(pid, tt.signal)
			if status := s.wait(); status != tt.status && (runtime.GOOS == "linux" || status != 1) {
				t.Errorf("status %d, want %d", status, tt.status)
			}
			wantText(t, s.err.String(), tt.log)
		})
	}
}

func TestRelayProcess(t *testing.T) {
	file := writeConfig(t, "")
	s := startServer(t, append([]string{"-c", file}, webSocketArgs...)...)
	_, checkPlain := steadyClient(t, s.url())
	relay := s.upgrade()
	nc, check := steadyClient(t, s.urls.WebSocket[0])
	pid := s.upgrade()
	wantText(t, s.admin("members"), "relaying for 1 connection since")
	if runtime.GOOS == "linux" {
		startProcess(t, "--signal", "reload").wait()
		line := regexp.MustCompile(fmt.Sprintf(`\[%d\] .*Reloaded server`, pid))
		eventually(t, "the serving process reloads", func() bool { return line.MatchString(s.err.String()) })
	}
	_ = syscall.Kill(relay, syscall.SIGUSR2)
	s.waitForLog("this process only relays")
	check()
	_ = syscall.Kill(relay, syscall.SIGTERM)
	eventually(t, "the relay closes its client", nc.IsClosed)
	awaitReaped(t, relay)

	for config, args := range map[string][]string{"": {"--no-relay"}, "relay_time: '50ms'": nil} {
		rewrite(t, file, config)
		nc, _ = steadyClient(t, s.urls.WebSocket[0])
		relay, pid = pid, s.upgrade(args...)
		eventually(t, "the relay closes its client", nc.IsClosed)
		awaitReaped(t, relay)
	}
	checkPlain()
}

func TestUpgradeAsProcessOne(t *testing.T) {
	isolate := []string{"--map-current-user", "--pid", "--kill-child", "--mount-proc"}
	if exec.Command("unshare", append(isolate, "true")...).Run() != nil {
		t.Skip("needs unshare and PID namespaces")
	}
	socket := filepath.Join(os.Getenv("XDG_RUNTIME_DIR"), "one")
	p := startProcessBy(t, exec.Command("unshare", append(isolate, binary)...), "-a", "127.0.0.1", "-p", "-1", "-m", "0", "--admin_socket", socket)
	eventually(t, "the server is ready", func() bool { return exists(socket) })
	for range 3 {
		mustRun(t, "", "upgrade", "--node", socket)
	}
	var one int
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.cmd.Process.Pid))
	if _, err := fmt.Sscan(string(children), &one); err != nil {
		t.Skip("the kernel does not list children")
	}
	eventually(t, "only the waiter and the server are left", func() bool {
		all, _ := filepath.Glob(fmt.Sprintf("/proc/%d/root/proc/[0-9]*", one))
		return len(all) == 2
	})
	_ = syscall.Kill(one, syscall.SIGTERM)
	if status := p.wait(); status != 0 || exists(socket) {
		t.Errorf("status %d; socket left: %v", status, exists(socket))
	}
}

func TestUpgradeUnderSystemd(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("systemd runs only on Linux")
	}
	m := newManager(t, filepath.Join(t.TempDir(), "notify"))
	t.Setenv("container", "")
	t.Setenv("WATCHDOG_USEC", "600000000") // each process sends one keep-alive
	s := startServerBy(t, exec.Command("sh", "-c", `WATCHDOG_PID=$$ SYSTEMD_EXEC_PID=$$ exec "$0" "$@"`, binary))
	for m.nextAny()[0] != "WATCHDOG=1" {
	}
	var pids []int
	for range 2 {
		s.admin("upgrade", "--check") // tells the manager nothing
		pid := s.upgrade()
		m.want(fmt.Sprint("MAINPID=", pid))
		m.want("READY=1", "STATUS=Serving clients")
		wantText(t, m.nextAny()[0], "WATCHDOG=1")
		pids = append(pids, pid)
	}
	awaitReaped(t, s.cmd.Process.Pid)
	s.admin("leave", "--now")
	for _, pid := range pids {
		var status syscall.WaitStatus
		if _, err := syscall.Wait4(pid, &status, 0, nil); err != nil || status != 0 {
			t.Errorf("the manager must be the parent of process %d: status %v, %v", pid, status, err)
		}
	}
}

func TestTakeOver(t *testing.T) {
	first := startServer(t, "--take_over", "/nowhere")
	_, check := steadyClient(t, first.url())
	first.upgrade()
	for socket, want := range map[string]string{first.socket(): "port", binary: "is not a socket"} {
		p := startProcess(t, "-a", "127.0.0.1", "-p", "1", "--take_over", socket)
		if p.wait() != 1 {
			t.Errorf("status %d", p.status)
		}
		wantText(t, p.err.String(), want)
	}
	first.waitForLog("refused: ")
	second := startServer(t, "--take_over", first.socket(), "--max_payload", "1234")
	if status := first.wait(); status != 0 {
		t.Errorf("the old process ended with status %d", status)
	}
	second.upgrade()
	check()
	wantText(t, greeting(t, first.url()), `"max_payload":1234`)
}

package command

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"shoal/command/console"
	"shoal/command/secrets"
)

// testTimeout limits the wait for events that should be immediate. It is long because the machine may be
// busy.
const testTimeout = 20 * time.Second

// binary is the path of the executable that the process tests run.
var binary string

func TestMain(m *testing.M) {
	os.Exit(func() int {
		// The user's environment must not affect the tests.
		for _, name := range []string{"SHOAL_URL", "NATS_URL", "SHOAL_USER", "SHOAL_PASS", "SHOAL_AUTH", secrets.GossipKeyVariable, "SHOAL_NODE",
			"NOTIFY_SOCKET", "GOGC"} {
			os.Unsetenv(name)
		}
		// Keep the admin sockets apart from those of the user's own servers.
		dir, err := os.MkdirTemp("", "shoal")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		defer os.RemoveAll(dir)
		os.Setenv("XDG_RUNTIME_DIR", dir)
		// Use a unique name, because `shoal --signal` finds servers by executable name.
		binary = filepath.Join(dir, fmt.Sprintf("shoal-test-%d", os.Getpid()))
		build := exec.Command("go", "build", "-ldflags=-w", "-o", binary, "..")
		if built := os.Getenv("SHOAL_BIN"); built != "" { // set by scripts/test
			build = exec.Command("cp", built, binary)
		}
		build.Stderr = os.Stderr
		if err := build.Run(); err != nil {
			fmt.Fprintln(os.Stderr, "building shoal:", err)
			return 1
		}
		return m.Run()
	}())
}

// buffer is a bytes.Buffer that is safe for concurrent use.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// runCommand runs a command line in this process.
func runCommand(stdin string, args ...string) (status int, stdout, stderr string) {
	var out, errs buffer
	status = run(append([]string{"shoal"}, args...), console.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs})
	return status, out.String(), errs.String()
}

// process is a shoal child process.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	out    buffer
	err    buffer
	exited chan struct{}
	status int // valid after exited
}

// startProcess starts shoal and kills it when the test ends.
func startProcess(t *testing.T, args ...string) *process {
	t.Helper()
	return startProcessBy(t, exec.Command(binary), args...)
}

// startProcessBy is like startProcess, but runs cmd, which must exec shoal.
func startProcessBy(t *testing.T, cmd *exec.Cmd, args ...string) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd, exited: make(chan struct{})}
	p.cmd.Args = append(p.cmd.Args, args...)
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.err
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(p.exited)
		err := p.cmd.Wait()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) {
			p.status = -1
			return
		}
		p.status = p.cmd.ProcessState.ExitCode()
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		<-p.exited
		if t.Failed() {
			t.Logf("%s\nstdout: %s\nstderr: %s", strings.Join(args, " "), p.out.String(), p.err.String())
		}
	})
	return p
}

func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// wait returns the exit status.
func (p *process) wait() int {
	p.t.Helper()
	select {
	case <-p.exited:
		return p.status
	case <-time.After(testTimeout):
		p.t.Fatal("the process does not end")
		return 0
	}
}

// eventually polls until holds returns true. what describes the condition.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(testTimeout)
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal("timed out waiting until: " + what)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"shoal/compat/internal/broker"
	"shoal/wire/wiretest"
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "deploy-build-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	broker.UseBuildDir(dir)
	return m.Run()
}

// deployDir is the directory under test.
const deployDir = "../../deploy"

func read(t *testing.T, name ...string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(deployDir, filepath.Join(name...)))
	must(t, err)
	return content
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testTimeout limits the wait for an operation that is normally instant.
const testTimeout = 30 * time.Second

// eventually polls until ok returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v", what, testTimeout)
		}
	}
}

// startProcess runs a command until the test ends. It returns the log and a channel that is closed on exit. A
// failed test prints the log.
func startProcess(t *testing.T, cmd *exec.Cmd) (log *wiretest.Log, ended <-chan struct{}) {
	t.Helper()
	log = &wiretest.Log{}
	cmd.Stderr = log
	must(t, cmd.Start())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
		if t.Failed() {
			t.Log(log)
		}
	})
	return log, done
}

// awaitExit waits for a process and checks that it exits with status 0.
func awaitExit(t *testing.T, cmd *exec.Cmd, ended <-chan struct{}) {
	t.Helper()
	select {
	case <-ended:
	case <-time.After(testTimeout):
		t.Fatal("the server does not end")
	}
	if status := cmd.ProcessState.ExitCode(); status != 0 {
		t.Errorf("the server ends with status %d", status)
	}
}

// defaultLameDuck returns the default of --lame_duck_duration.
func defaultLameDuck(t *testing.T) time.Duration {
	t.Helper()
	binary, err := broker.Shoal.Binary()
	must(t, err)
	help, err := exec.Command(binary, "help", "all").Output()
	must(t, err)
	found := regexp.MustCompile(`--lame_duck_duration [^\n]*\((\w+)\)`).FindSubmatch(help)
	if found == nil {
		t.Fatal("shoal help all has no default of --lame_duck_duration")
	}
	d, err := time.ParseDuration(string(found[1]))
	must(t, err)
	return d
}

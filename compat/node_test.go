package compat

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

// nodeLibraries are the client libraries that nodejs/package.json names.
var nodeLibraries = []string{"nats", "@nats-io/transport-node"}

// nodeTimeout bounds a run of the program, which takes about a second.
const nodeTimeout = 2 * time.Minute

// TestNode runs programs written with the client libraries for Node.js.
func TestNode(t *testing.T) {
	t.Parallel()
	installNodeLibraries(t)
	for _, library := range nodeLibraries {
		t.Run(filepath.Base(library), func(t *testing.T) {
			t.Parallel()
			compareRuns(t, nil, func(t *testing.T, server *broker.Server, note func(string, ...any)) {
				runNode(t, note, library, server.URL())
			})
		})
	}
}

// runNode runs the program and notes what it prints.
func runNode(t *testing.T, note func(string, ...any), arguments ...string) {
	t.Helper()
	output, wait := startNode(t, arguments...)
	text, err := io.ReadAll(output)
	must(t, err)
	wait()
	for line := range strings.Lines(string(text)) {
		note("%s", strings.TrimSuffix(line, "\n"))
	}
}

// TestNodeReconnect kills and restarts the server of a Node.js program.
func TestNodeReconnect(t *testing.T) {
	t.Parallel()
	installNodeLibraries(t)
	for _, library := range nodeLibraries {
		for _, kind := range []broker.Kind{broker.Oracle, underTest()} {
			t.Run(filepath.Base(library)+"/"+kind.Name, func(t *testing.T) {
				t.Parallel()
				settings := broker.Settings{"port": stablePort(t)}
				server, err := broker.Start(kind, settings)
				must(t, err)
				output, wait := startNode(t, library, server.URL(), "reconnect")
				var got []string
				for lines := bufio.NewScanner(output); lines.Scan(); {
					got = append(got, lines.Text())
					if lines.Text() == "subscribed" {
						must(t, server.Kill())
						startServer(t, kind, settings)
					}
				}
				wait()
				want := []string{"# reconnect", "subscribed", "again.1 ", "again.2 hello", "done"}
				if !slices.Equal(got, want) {
					t.Errorf("the program printed %q, not %q", got, want)
				}
			})
		}
	}
}

// TestNodeFailover gives a Node.js program the URLs of a full server and a free one. It must connect to the
// free one. With nats-server, the program would exit after a timeout.
func TestNodeFailover(t *testing.T) {
	installNodeLibraries(t)
	full := startServer(t, broker.Shoal, broker.Settings{"max_connections": "1"})
	other := startServer(t, broker.Shoal, nil)
	nc, err := nats.Connect(full.URL())
	must(t, err)
	t.Cleanup(nc.Close)
	// The server waits only briefly for a refused client. On a busy machine the client may write too late.
	eventually(t, "a response from the full server", func() bool {
		_, err = nats.Connect(full.URL())
		return !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET)
	})
	if !errors.Is(err, nats.ErrMaxConnectionsExceeded) && (err == nil || !strings.Contains(err.Error(), "maximum connections exceeded")) {
		t.Errorf("the Go client got %v", err)
	}
	for _, library := range nodeLibraries {
		t.Run(filepath.Base(library), func(t *testing.T) {
			var got []string
			runNode(t, func(_ string, line ...any) { got = append(got, line[0].(string)) }, library, full.URL()+","+other.URL(), "failover")
			if want := []string{"# failover", "connected"}; !slices.Equal(got, want) {
				t.Errorf("the program printed %q, not %q", got, want)
			}
		})
	}
}

// installNodeLibraries runs npm ci unless the libraries are up to date. It skips the test if Node.js is
// missing, except in CI.
func installNodeLibraries(t *testing.T) {
	t.Helper()
	for _, name := range []string{"node", "npm"} {
		if _, err := exec.LookPath(name); err != nil {
			if os.Getenv("CI") == "true" {
				t.Fatalf("CI needs Node.js: %v", err)
			}
			t.Skipf("Node.js is not installed: %v", err)
		}
	}
	must(t, npmInstall())
}

// npmInstall runs only once, because parallel tests share node_modules.
var npmInstall = sync.OnceValue(func() error {
	wanted, err := os.Stat("nodejs/package-lock.json")
	if err != nil {
		return err
	}
	// npm records the installed packages in a second lock file.
	installed, err := os.Stat("nodejs/node_modules/.package-lock.json")
	if err == nil && installed.ModTime().After(wanted.ModTime()) {
		return nil
	}
	install := exec.Command("npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts")
	install.Dir = "nodejs"
	if output, err := install.CombinedOutput(); err != nil {
		return fmt.Errorf("npm ci: %w\n%s", err, output)
	}
	return nil
})

// startNode starts the Node.js program. Call wait after reading all output. It fails the test if the program
// fails or times out.
func startNode(t *testing.T, arguments ...string) (output io.Reader, wait func()) {
	t.Helper()
	command := exec.Command("node", append([]string{"--experimental-websocket", "run.mjs"}, arguments...)...)
	command.Dir = "nodejs"
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	timer := time.AfterFunc(nodeTimeout, func() { _ = command.Process.Kill() })
	return output, func() {
		t.Helper()
		err := command.Wait()
		if !timer.Stop() {
			t.Fatalf("node has not ended in %v", nodeTimeout)
		}
		if err != nil {
			t.Fatalf("node: %v\n%s", err, stderr.String())
		}
	}
}

package compat

import (
	"bufio"
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"shoal/compat/internal/broker"
)

// restrictedConfig accepts clients without credentials and defines a user with few permissions.
const restrictedConfig = `
authorization {
  users: [
    { user: all, password: pass }
    { user: few, password: pass, permissions: { publish: few, subscribe: few } }
  ]
}
no_auth_user: all
lame_duck_duration: "30s"
lame_duck_grace_period: "100ms"
`

// TestC runs programs written with the client library for C.
func TestC(t *testing.T) {
	t.Parallel()
	program := buildC(t)
	compareLameDucks(t, func(ctx context.Context, url string) *exec.Cmd { return exec.CommandContext(ctx, program, url) })
}

// TestNodeLameDuck runs Node.js programs against refusals and lame duck mode.
func TestNodeLameDuck(t *testing.T) {
	t.Parallel()
	installNodeLibraries(t)
	for _, library := range nodeLibraries {
		t.Run(filepath.Base(library), func(t *testing.T) {
			t.Parallel()
			compareLameDucks(t, func(ctx context.Context, url string) *exec.Cmd {
				command := exec.CommandContext(ctx, "node", "run.mjs", library, url, "lame duck")
				command.Dir = "nodejs"
				return command
			})
		})
	}
}

// compareLameDucks runs a program against nats-server and the server under test. The output must be the same.
func compareLameDucks(t *testing.T, program func(ctx context.Context, url string) *exec.Cmd) {
	t.Helper()
	oracle := runUntilLameDuck(t, broker.Oracle, program)
	if got := runUntilLameDuck(t, underTest(), program); !slices.Equal(oracle, got) {
		t.Errorf("the program observed\n%s\ninstead of\n%s", lines(got), lines(oracle))
	}
}

// runUntilLameDuck runs a program against a server and returns its output lines. When the program prints
// "subscribed", the server enters lame duck mode and a new server replaces it.
func runUntilLameDuck(t *testing.T, kind broker.Kind, program func(ctx context.Context, url string) *exec.Cmd) (printed []string) {
	t.Helper()
	settings := broker.Settings{"port": stablePort(t)}
	settings.AddConfig(restrictedConfig)
	first, err := broker.Start(kind, settings)
	must(t, err)
	defer func() { must(t, first.Kill()) }()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testTimeout)
	defer cancel()
	command := program(ctx, first.URL())
	var stderr bytes.Buffer
	command.Stderr = &stderr
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	for scanner := bufio.NewScanner(output); scanner.Scan(); {
		printed = append(printed, scanner.Text())
		if scanner.Text() == "subscribed" {
			must(t, first.Signal(syscall.SIGUSR2))
			must(t, first.WaitStopped(testTimeout))
			startServer(t, kind, settings)
		}
	}
	if err := command.Wait(); err != nil {
		t.Fatalf("with %s: %v\n%s\n%s", kind.Name, err, lines(printed), stderr.String())
	}
	return printed
}

// buildC compiles the C programs. It skips the test if the library is missing, except in CI.
func buildC(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "programs")
	if _, err := os.Stat("/usr/include/nats/nats.h"); err != nil && os.Getenv("CI") != "true" {
		t.Skipf("the client library for C is not installed: %v", err)
	}
	command := exec.Command("cc", "-Wall", "-Wextra", "-Werror", "-pthread", "-o", program, "c/programs.c", "-lnats")
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return program
}

package compat

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"

	"shoal/compat/internal/broker"
)

func TestMain(m *testing.M) {
	if what := os.Getenv(guesserEnv); what != "" {
		os.Exit(guess(what))
	}
	flag.Parse()
	if !flagGiven("test.parallel") {
		// Most tests wait for servers and timers most of the time.
		_ = flag.Set("test.parallel", "8")
	}
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "compat-build-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	broker.UseBuildDir(dir)
	raiseFileLimit()
	// The live heap is small, so without ballast the collector would run after every few connections.
	ballast := make([]byte, 32<<20)
	defer runtime.KeepAlive(ballast)
	// shoal always reports a memory limit, but nats-server does so only if one is set.
	os.Setenv("GOMEMLIMIT", "16GiB")
	return m.Run()
}

// raiseFileLimit allows thousands of connections in this process and its children.
func raiseFileLimit() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		limit.Cur = limit.Max
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	}
}

func flagGiven(name string) bool {
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == name })
	return given
}

// underTest returns the kind of server under test.
func underTest() broker.Kind {
	if os.Getenv("COMPAT_SELF") != "" {
		return broker.Oracle
	}
	return broker.Shoal
}

// startServer runs a server until the test ends. The test fails if the server exits earlier.
func startServer(t *testing.T, kind broker.Kind, settings broker.Settings) *broker.Server {
	t.Helper()
	server, err := broker.Start(kind, settings)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	return server
}

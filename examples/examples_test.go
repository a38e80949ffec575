package examples

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/node"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestShortAndListed checks the length of each example, and that the README links to it.
func TestShortAndListed(t *testing.T) {
	const maxLines = 60
	readme, err := os.ReadFile("README.md")
	must(t, err)
	files, err := filepath.Glob("*/[a-z]*.*")
	must(t, err)
	if len(files) != 6 {
		t.Errorf("the README promises six examples, found %q", files)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		must(t, err)
		if lines := bytes.Count(source, []byte("\n")); lines > maxLines {
			t.Errorf("%s has %d lines, want at most %d", file, lines, maxLines)
		}
		if !bytes.Contains(readme, []byte("("+file+")")) {
			t.Errorf("the README does not link to %s", file)
		}
	}
}

// TestOutput builds the Go examples and runs them against a node.
func TestOutput(t *testing.T) {
	// Each pattern matches the sorted lines of output, because replies arrive in any order.
	patterns := map[string]string{
		"pubsub":      `orders\.new: order 42\norders\.paid: order 42`,
		"service":     `COD from worker [123]\nHERRING from worker [123]\nSPRAT from worker [123]`,
		"requestmany": `Bergen has 12 nets\nLima has 0 nets\nOsaka has 7 nets`,
		"embedded":    `hello from inside\nother programs can connect to nats://127\.0\.0\.1:\d+`,
		"cluster":     `node a greets node c`,
	}
	bin := t.TempDir()
	// Linking is much faster without debug information.
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", bin, "./...").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	n, err := node.New(node.Options{Host: "127.0.0.1", Port: node.RandomPort})
	must(t, err)
	must(t, n.Start(t.Context()))
	t.Cleanup(func() { must(t, n.Shutdown(context.Background())) })

	for name, pattern := range patterns {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cmd := exec.CommandContext(ctx, filepath.Join(bin, name))
			cmd.Env = append(os.Environ(), "NATS_URL="+n.ClientURL())
			out, err := cmd.CombinedOutput()
			sorted := strings.Join(slices.Sorted(strings.Lines(string(out))), "")
			if err != nil || !regexp.MustCompile(`^`+pattern+`\n$`).MatchString(sorted) {
				t.Errorf("got error %v and output\n%swant %s", err, out, pattern)
			}
		})
	}
}

package compat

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

	"shoal/compat/internal/broker"
)

// startStreamsPair runs nats-server and the server under test, each with streams and with the same name.
func startStreamsPair(t *testing.T) (servers [2]*broker.Server) {
	for i, kind := range []broker.Kind{broker.Oracle, underTest()} {
		settings := broker.Settings{"server_name": "node"}
		settings.AddConfig("jetstream { store_dir: '" + t.TempDir() + "' }\n")
		servers[i] = startServer(t, kind, settings)
	}
	return servers
}

// differingLines returns the lines that only one of the texts has, or both texts if there are none.
func differingLines(want, got string) string {
	only := func(mark, text, other string) (result string) {
		others := slices.Collect(strings.Lines(other))
		for line := range strings.Lines(text) {
			if !slices.Contains(others, line) {
				result += mark + line
			}
		}
		return result
	}
	if text := only("want: ", want, got) + only("got:  ", got, want); text != "" {
		return text
	}
	return "want:\n" + want + "got:\n" + got
}

// TestNodeStreams runs a program with the jetstream, kv and obj packages of nats.js against both servers.
func TestNodeStreams(t *testing.T) {
	installNodeLibraries(t)
	t.Parallel()
	var outputs [2]string
	for i, server := range startStreamsPair(t) {
		ctx, cancel := context.WithTimeout(t.Context(), nodeTimeout)
		output, err := exec.CommandContext(ctx, "node", "nodejs/streams.mjs", server.URL()).CombinedOutput()
		cancel()
		if err != nil {
			t.Fatalf("node with %s: %v\n%s", server.Kind.Name, err, output)
		}
		outputs[i] = string(output)
	}
	if outputs[0] != outputs[1] {
		t.Errorf("the program printed other results:\n%s", differingLines(outputs[0], outputs[1]))
	}
}

// cliMasks remove the parts of the nats CLI's output that differ in each run.
var cliMasks = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(20\d\d-\d\d-\d\d[T ]|\d\d \w\w\w \d\d )?\d\d:\d\d(:\d\d(\.\d+)?)?`), "TIME"},
	{regexp.MustCompile(`\b([\d.]+(h|ms|m|s|µs|ns))+\b`), "DURATION"},
	{regexp.MustCompile(`"active": \d+`), `"active": DURATION`},
	// These sizes depend on the number of digits in timestamps.
	{regexp.MustCompile(`(Received|Size:) [\d.,]+ (B|KiB)\b`), "$1 SIZE"},
	// The CLI counts these bytes in a goroutine, and does not wait for it.
	{regexp.MustCompile(`[\d.,]+ (B|KiB) uncompressed`), "SIZE uncompressed"},
	{regexp.MustCompile(`[ \xa0─]+`), " "},
}

// TestNatsToolStreams runs the nats CLI commands in testdata/natscli-streams.txt against both servers.
func TestNatsToolStreams(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long to build")
	}
	t.Parallel()
	path, err := broker.Tool.Binary()
	must(t, err)
	commands, err := os.ReadFile("testdata/natscli-streams.txt")
	must(t, err)
	object := bytes.Repeat([]byte("0123456"), 300_000)
	var tools [2]*natsCLI
	for i, server := range startStreamsPair(t) {
		tools[i] = &natsCLI{path, t.TempDir(), server.URL()}
		must(t, os.WriteFile(filepath.Join(tools[i].home, "object"), object, 0o600))
	}
	for line := range strings.Lines(string(commands)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		for deadline := time.Now().Add(testTimeout / 6); ; {
			want, got := tools[0].runMasked(t, line), tools[1].runMasked(t, line)
			if want == got || line[0] == '~' {
				break
			}
			if line[0] != '?' || time.Now().After(deadline) {
				t.Errorf("nats %s:\n%s", line, differingLines(want, got))
				break
			}
		}
	}
	if got, err := os.ReadFile(filepath.Join(tools[1].home, "copy")); !bytes.Equal(got, object) {
		t.Errorf("nats object get wrote %d bytes that are not the object (%v)", len(got), err)
	}
}

// runMasked runs a line of natscli-streams.txt in the home directory, and applies cliMasks to the output.
func (c *natsCLI) runMasked(t *testing.T, line string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	command := c.command(ctx, "a", strings.Fields(strings.TrimLeft(line, "!?~"))...)
	command.Dir = c.home
	output, err := command.CombinedOutput()
	if mustFail := line[0] == '!'; mustFail != (err != nil) {
		t.Errorf("nats %s at %s: error %v\n%s", line, c.url, err, output)
	}
	text := strings.ReplaceAll(string(output), c.home, "HOME")
	for _, mask := range cliMasks {
		text = mask.pattern.ReplaceAllString(text, mask.replacement)
	}
	return text
}

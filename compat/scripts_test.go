package compat

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
	"shoal/compat/internal/script"
	"shoal/scripts/testsize"
)

var (
	update = flag.Bool("update", false, "record the responses of nats-server in the script files")
	seed   = flag.Uint64("seed", 0, "seed for random input and for splitting it; 0 picks a random seed")
)

// randomCuts is the number of replays with randomly split input.
const randomCuts = 3

// TestScripts plays each script against nats-server, then against the server under test with the input split
// in several ways. The responses must be identical.
func TestScripts(t *testing.T) {
	t.Parallel()
	playFiles(t, "testdata/scripts/*.txt")
}

// TestRouteScripts is like TestScripts for scripts with peers.
func TestRouteScripts(t *testing.T) {
	t.Parallel()
	playFiles(t, "testdata/routes/*.txt")
}

// TestAuthScripts is like TestScripts for scripts with a config file.
func TestAuthScripts(t *testing.T) {
	t.Parallel()
	playFiles(t, "testdata/auth/*.txt")
}

// inSample reports whether the script with this index in its file gets all replays.
func inSample(index int) bool { return index%12 == 0 || testsize.Long() }

func playFiles(t *testing.T, pattern string) {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts found", err)
	}
	for _, file := range files {
		scripts, err := script.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if *update {
			updateFile(t, file, scripts)
			continue
		}
		topic := strings.TrimSuffix(filepath.Base(file), ".txt")
		seen := make(map[string]bool) // settings
		for i, s := range scripts {
			thorough := inSample(i)
			// The first INFO depends on the settings, and no script records it.
			live := thorough || !s.Recorded() || !seen[s.Settings.String()]
			seen[s.Settings.String()] = true
			t.Run(topic+"/"+s.Name, func(t *testing.T) {
				t.Parallel()
				compare(t, s, live, thorough)
			})
		}
	}
}

// TestScriptsOverWebSocket plays the client scripts over WebSocket. Both servers must respond as they do over
// TCP.
func TestScriptsOverWebSocket(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/scripts/*.txt")
	must(t, err)
	for _, file := range files {
		scripts, err := script.ReadFile(file)
		must(t, err)
		topic := strings.TrimSuffix(filepath.Base(file), ".txt")
		scripts = slices.DeleteFunc(scripts, func(s *script.Script) bool { return s.HalfCloses() || s.Timed() || s.Routed() })
		for i, s := range scripts {
			if !inSample(i) {
				continue
			}
			t.Run(topic+"/"+s.Name, func(t *testing.T) {
				t.Parallel()
				got, err := replayOverWebSocket(underTest(), s)
				must(t, err)
				oracle, err := replayOverWebSocket(broker.Oracle, s)
				if err != nil && strings.Contains(err.Error(), "'Unknown Protocol Operation'") {
					return // nats-server does not send this error over WebSocket
				}
				must(t, err)
				if s.Differs == "" && oracle.Diff(got) != "" {
					t.Error(oracle.Diff(got))
				}
			})
		}
	}
}

func replayOverWebSocket(kind broker.Kind, s *script.Script) (transcript script.Transcript, err error) {
	settings := maps.Clone(s.Settings)
	if settings == nil {
		settings = broker.Settings{}
	}
	settings.AddConfig("websocket { listen: \"127.0.0.1:-1\", no_tls: true }\n")
	server, err := broker.Start(kind, settings)
	if err != nil {
		return transcript, err
	}
	_, addr, _ := strings.Cut(server.WebSocket, "://")
	transcript, err = s.Play(script.Target{Kind: kind.Name, Client: addr, WebSocket: true}, script.Whole)
	return transcript, errors.Join(err, server.Stop())
}

// compare replays a script whole, and if thorough also byte by byte and split at random. The responses must be
// those of nats-server that the script records, and if live also those of a running nats-server.
func compare(t *testing.T, s *script.Script, live, thorough bool) {
	var oracle script.Transcript
	if live {
		var err error
		if oracle, err = replay(broker.Oracle, s, script.Whole); err != nil {
			t.Fatalf("nats-server does not answer as the script says: %v", err)
		}
	}
	all := cuts()
	switch {
	case s.Torn() && underTest().Name == broker.Oracle.Name, !thorough && !s.Torn():
		all = all[:1]
	case s.Timed(), !thorough:
		all = all[:2]
	case s.Routed():
		all = all[:3]
	}
	play := func(cut script.Cut) (script.Transcript, error) { return replay(underTest(), s, cut) }
	if len(all) > 1 && underTest().Name == broker.Shoal.Name && !leavesState(s, oracle) {
		play = replayOnOneServer(t, s)
	}
	for _, cut := range all {
		got, err := play(cut)
		switch {
		case err != nil:
			t.Fatalf("%s: %v", cut.Name, err)
		case live && s.Differs == "" && oracle.Diff(got) != "":
			t.Fatalf("%s: %s", cut.Name, oracle.Diff(got))
		}
	}
}

// leavesState reports whether one replay could affect the next on the same server. A server remembers peers and
// failed logins, and a client counts towards its account's limit for a moment after it has been removed.
func leavesState(s *script.Script, transcript script.Transcript) bool {
	return s.Routed() || strings.Contains(transcript.String()+s.String(), "-ERR 'Auth") || strings.Contains(s.Settings.String(), "max_conn")
}

// replayOnOneServer starts one server for all replays of a script, because a start costs more than a replay.
// The function that it returns plays the script, and waits until the server has removed the script's clients.
func replayOnOneServer(t *testing.T, s *script.Script) func(script.Cut) (script.Transcript, error) {
	server := startServer(t, broker.Shoal, s.Settings.With("http_port", "-1"))
	return func(cut script.Cut) (script.Transcript, error) {
		transcript, err := s.Play(target(server), cut)
		if err != nil {
			return transcript, err
		}
		return transcript, mesh.Poll(testTimeout, func() error { return checkNoClients(server) })
	}
}

// checkNoClients returns an error if the server has clients or subscriptions.
func checkNoClients(server *broker.Server) error {
	client := http.Client{Timeout: testTimeout}
	response, err := client.Get(server.Monitor + "/varz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var varz mesh.Varz
	if err := json.NewDecoder(response.Body).Decode(&varz); err != nil {
		return fmt.Errorf("/varz: %w", err)
	}
	if varz.Connections > 0 || varz.Subscriptions > 0 {
		return fmt.Errorf("the server still has %d clients and %d subscriptions", varz.Connections, varz.Subscriptions)
	}
	return nil
}

// cuts returns the ways to split the input for the server under test.
func cuts() []script.Cut {
	base := *seed
	if base == 0 {
		base = rand.Uint64N(1e9)
	}
	all := []script.Cut{script.Whole, script.Bytewise(base)}
	for i := range uint64(randomCuts) {
		all = append(all, script.Random(base+i))
	}
	return all
}

// replay plays a script against a new server, so that scripts cannot affect each other. The server must
// survive the script.
func replay(kind broker.Kind, s *script.Script, cut script.Cut) (transcript script.Transcript, err error) {
	server, err := broker.Start(kind, s.Settings)
	if err != nil {
		return transcript, err
	}
	transcript, err = s.Play(target(server), cut)
	if stopErr := server.Stop(); stopErr != nil {
		return transcript, fmt.Errorf("%w\n%v", stopErr, err)
	}
	return transcript, err
}

func target(server *broker.Server) script.Target {
	return script.Target{Kind: server.Kind.Name, Client: server.Addr, Cluster: server.Cluster}
}

// updateFile replaces the expectations in a file.
func updateFile(t *testing.T, file string, scripts []*script.Script) {
	var out strings.Builder
	if content, err := os.ReadFile(file); err == nil && len(scripts) > 0 {
		lines := strings.SplitAfter(string(content), "\n")
		out.WriteString(strings.Join(lines[:scripts[0].Line-1], ""))
	}
	for _, s := range scripts {
		server, err := broker.Start(broker.Oracle, s.Settings)
		if err != nil {
			t.Fatal(err)
		}
		text, err := s.Record(target(server))
		if err != nil {
			t.Fatalf("%s: %v", s.Name, err)
		}
		if err := server.Stop(); err != nil {
			t.Fatal(err)
		}
		out.WriteString(text)
	}
	if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

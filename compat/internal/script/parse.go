package script

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/compat/internal/broker"
)

// Script is one conversation.
type Script struct {
	// Name is the title. File and Line give the script's location.
	Name, File string
	Line       int
	// Settings configures the server that the script runs against.
	Settings broker.Settings
	// Differs is the reason why shoal deliberately responds differently, or empty.
	Differs string

	options map[string]bool
	pool    []string
	routes  []string
	steps   []step
	lines   []string
}

// String is the text of the script.
func (s *Script) String() string { return strings.Join(s.lines, "\n") + "\n" }

// Torn reports whether nats-server fails the script when the input is split. It can then serve only as the
// oracle, with unsplit input.
func (s *Script) Torn() bool { return s.options["torn"] }

// Timed reports whether the script waits for server timers and is therefore slow.
func (s *Script) Timed() bool { return s.options["timed"] }

// HalfCloses reports whether the script half-closes a connection, which WebSocket does not support.
func (s *Script) HalfCloses() bool {
	return slices.ContainsFunc(s.steps, func(s step) bool { return s.verb == sendEOF })
}

// Routed reports whether the script opens route connections.
func (s *Script) Routed() bool { return len(s.routes) > 0 }

// Recorded reports whether the expectations cover all responses after the first INFO. They do not cover the messages
// in a pool, the handshake of a route, or the further INFO that a client with a protocol version may get.
func (s *Script) Recorded() bool {
	return !s.options["free"] && len(s.pool) == 0 && !s.Routed() && !strings.Contains(s.String(), `"protocol"`)
}

type verb int

const (
	open verb = iota
	send
	sendEOF
	closing
	joinRoute
	expect
	expectPool
	syncAll
)

// step is one action or expectation. Consecutive expectations for one connection form one step.
type step struct {
	verb verb
	line int
	conn string
	// only restricts an expectation to one kind of server.
	only string
	data []byte
	ops  []string
	// count is the number of sends, or the number of messages expected in the pool.
	count    int
	interval time.Duration
}

var knownOptions = map[string]bool{"unordered": true, "anysid": true, "pings": true, "timed": true, "manual": true, "torn": true, "free": true, "settled": true}

var (
	sendPattern   = regexp.MustCompile(`^(?:every (\S+) (\d+)x )?(\w+)> ?(.*)$`)
	expectPattern = regexp.MustCompile(`^(\w+)<([\w-]*) ?(?:(\d+)x )?(.*)$`)
	simplePattern = regexp.MustCompile(`^(open|eof|close) (\w+)$`)
)

// ReadFile reads the scripts of a file.
func ReadFile(path string) ([]*Script, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Parse(path, string(content))
}

// Parse parses the scripts in content. path appears in reports and locates config files.
func Parse(path, content string) ([]*Script, error) {
	var scripts []*Script
	for i, line := range strings.Split(strings.TrimSuffix(content, "\n"), "\n") {
		if name, ok := strings.CutPrefix(line, "=== "); ok {
			scripts = append(scripts, &Script{
				Name: name, File: path, Line: i + 1, Settings: broker.Settings{}, options: map[string]bool{},
			})
		}
		if len(scripts) == 0 {
			if line == "" || strings.HasPrefix(line, "#") {
				continue
			}
			return nil, fmt.Errorf("%s:%d: no script has begun", path, i+1)
		}
		s := scripts[len(scripts)-1]
		s.lines = append(s.lines, line)
		if err := s.parseLine(line, i+1); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}
	return scripts, nil
}

func (s *Script) parseLine(line string, number int) error {
	keyword, rest, _ := strings.Cut(line, " ")
	switch keyword {
	case "", "#", "===":
		return nil
	case "server":
		settings, err := broker.Parse(rest)
		maps.Copy(s.Settings, settings)
		return err
	case "|":
		s.Settings.AddConfig(string(fillKeys([]byte(rest), "")) + "\n")
		return nil
	case "config":
		content, err := os.ReadFile(filepath.Join(filepath.Dir(s.File), rest))
		s.Settings.AddConfig(string(fillKeys(content, "")))
		return err
	case "option":
		for option := range strings.FieldsSeq(rest) {
			if !knownOptions[option] {
				return fmt.Errorf("option %q is not known", option)
			}
			s.options[option] = true
		}
		return nil
	case "sync":
		s.steps = append(s.steps, step{verb: syncAll, line: number})
		return nil
	case "pool":
		s.pool = strings.Fields(rest)
		return nil
	case "differs":
		s.Differs = rest
		return nil
	case "socket":
		s.routes = append(s.routes, rest)
		s.steps = append(s.steps, step{verb: open, line: number, conn: rest})
		return nil
	case "peer":
		name, fields, _ := strings.Cut(rest, " ")
		s.routes = append(s.routes, name)
		s.steps = append(s.steps, step{verb: joinRoute, line: number, conn: name, data: handshake(name, fields)})
		return nil
	}
	if match := simplePattern.FindStringSubmatch(line); match != nil {
		verbs := map[string]verb{"open": open, "eof": sendEOF, "close": closing}
		s.steps = append(s.steps, step{verb: verbs[match[1]], line: number, conn: match[2]})
		return nil
	}
	if match := sendPattern.FindStringSubmatch(line); match != nil {
		return s.parseSend(match, number)
	}
	if match := expectPattern.FindStringSubmatch(line); match != nil {
		return s.parseExpect(match, number)
	}
	return fmt.Errorf("%q is not understood", line)
}

func (s *Script) parseSend(match []string, number int) (err error) {
	next := step{verb: send, line: number, conn: match[3], count: 1}
	if match[1] != "" {
		if next.interval, err = time.ParseDuration(match[1]); err != nil {
			return err
		}
		if next.count, err = strconv.Atoi(match[2]); err != nil {
			return err
		}
	}
	if next.data, err = unescape(match[4], 0); err != nil {
		return err
	}
	s.steps = append(s.steps, next)
	return nil
}

func (s *Script) parseExpect(match []string, number int) error {
	if match[1] == "pool" {
		count, err := strconv.Atoi(match[4])
		if err != nil {
			return err
		}
		s.steps = append(s.steps, step{verb: expectPool, line: number, count: count})
		return nil
	}
	count, err := 1, error(nil)
	if match[3] != "" {
		if count, err = strconv.Atoi(match[3]); err != nil {
			return err
		}
	}
	last := len(s.steps) - 1
	if last < 0 || s.steps[last].verb != expect || s.steps[last].conn != match[1] || s.steps[last].only != match[2] {
		s.steps = append(s.steps, step{verb: expect, line: number, conn: match[1], only: match[2]})
		last++
	}
	for i := range count {
		op, err := unescape(match[4], i+1)
		if err != nil {
			return err
		}
		s.steps[last].ops = append(s.steps[last].ops, string(op))
	}
	return nil
}

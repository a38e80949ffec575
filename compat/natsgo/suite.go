package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"shoal/compat/internal/broker"
)

// testTimeout limits one test function with its subtests.
const testTimeout = 4 * time.Minute

// A suite is a test package of nats.go.
type suite struct {
	// name is the package that the suite tests.
	name string
	// dir is relative to the root of the module.
	dir string
	// files matches the names of the files whose tests are run.
	files *regexp.Regexp
}

var suites = []suite{
	{"jetstream", "jetstream/test", regexp.MustCompile(`_test\.go$`)},
	{"nats", "test", regexp.MustCompile(`^(js|js_internal|kv|object|norace)_test\.go$`)},
}

// testMain replaces a suite's main_test.go. The original links a whole nats-server as a fallback for a missing
// TESTER_NATS_URL, which takes most of the build time.
const testMain = `package test

import "os"

func init() { testerURL = os.Getenv("TESTER_NATS_URL") }
`

var testFunction = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// A test is a test function and the result of its last run.
type test struct {
	suite, name string
	// binary runs in workDir, which has the test data.
	binary, workDir string

	runs     int
	outcome  outcome
	reason   string
	duration time.Duration
	logFile  string
}

func (t *test) id() string { return t.suite + "/" + t.name }

// buildTests compiles the suites of the nats.go version in go.mod into dir.
func buildTests(ctx context.Context, dir string) ([]*test, error) {
	output, err := exec.CommandContext(ctx, "go", "mod", "download", "-json", "github.com/nats-io/nats.go").Output()
	var module struct{ Dir, Version string }
	if err == nil {
		err = json.Unmarshal(output, &module)
	}
	if err != nil {
		return nil, fmt.Errorf("download nats.go: %w\n%s", err, output)
	}
	var all []*test
	for _, s := range suites {
		tests, err := s.build(ctx, module.Dir, filepath.Join(dir, s.name))
		if err != nil {
			return nil, fmt.Errorf("build %s of nats.go %s: %w", s.dir, module.Version, err)
		}
		all = append(all, tests...)
	}
	return all, nil
}

// build compiles a copy of the suite in dir, because the module cache is read-only.
func (s suite) build(ctx context.Context, module, dir string) ([]*test, error) {
	const tags = "-tags=internal_testing"
	workDir, binary := filepath.Join(module, s.dir), filepath.Join(dir, "tests")
	list := exec.CommandContext(ctx, "go", "list", "-C", module, "-modfile=go_test.mod", "-find", tags,
		"-f", `{{join .TestGoFiles " "}}`, "./"+s.dir)
	list.Stderr = os.Stderr
	names, err := list.Output()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	var tests []*test
	arguments := []string{"test", "-C", module, "-modfile=go_test.mod", tags, "-vet=off", "-ldflags=-s", "-c", "-o", binary}
	for name := range strings.FieldsSeq(string(names)) {
		source, err := os.ReadFile(filepath.Join(workDir, name))
		if err != nil {
			return nil, err
		}
		if name == "main_test.go" {
			source = []byte(testMain)
		}
		if s.files.MatchString(name) {
			for _, match := range testFunction.FindAllSubmatch(source, -1) {
				tests = append(tests, &test{suite: s.name, name: string(match[1]), binary: binary, workDir: workDir})
			}
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, source, 0o644); err != nil {
			return nil, err
		}
		arguments = append(arguments, path)
	}
	if output, err := exec.CommandContext(ctx, "go", arguments...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, output)
	}
	return tests, nil
}

// run runs the test with a new tester on bus, and records the result. A test failure is not an error.
func (t *test) run(ctx context.Context, bus *broker.Server, known exceptions) error {
	service, err := startTester(bus)
	if err != nil {
		return fmt.Errorf("start the tester: %w", err)
	}
	command := exec.CommandContext(ctx, t.binary, "-test.v", "-test.run=^"+t.name+"$", "-test.timeout="+testTimeout.String())
	command.Dir = t.workDir
	command.Env = append(os.Environ(), "TESTER_NATS_URL="+bus.URL())
	start := time.Now()
	output, testErr := command.CombinedOutput()
	t.duration = time.Since(start)
	logs, serverErr := service.close()
	if err := ctx.Err(); err != nil {
		return err
	}
	t.runs++
	t.outcome, t.reason = known.judge(t.id(), string(output), testErr == nil)
	if serverErr != nil {
		t.outcome = crashed
		logs += serverErr.Error() + "\n"
	}
	t.logFile = filepath.Join(filepath.Dir(t.binary), fmt.Sprintf("%s.%d.log", t.name, t.runs))
	return os.WriteFile(t.logFile, append(output, logs...), 0o644)
}

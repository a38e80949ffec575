package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

type outcome string

const (
	passed   outcome = "passed"
	skipped  outcome = "skipped"  // by the test itself, for every server
	excepted outcome = "excepted" // everything that failed is in exceptions.txt
	failed   outcome = "FAILED"
	crashed  outcome = "CRASHED" // a server exited or did not stop; the test is not repeated
	stale    outcome = "STALE"   // the test passed although it is in exceptions.txt
)

func (o outcome) isFailure() bool { return o == failed || o == crashed || o == stale }

//go:embed exceptions.txt
var exceptionsFile string

// exceptions maps the ID of a test or subtest to the reason why it fails.
type exceptions map[string]string

// parseExceptions reads reasons, each followed by indented IDs.
func parseExceptions(text string) exceptions {
	known := make(exceptions)
	reason := ""
	for line := range strings.Lines(text) {
		switch trimmed := strings.TrimSpace(line); {
		case trimmed == "" || trimmed[0] == '#':
		case line[0] == '\t':
			known[trimmed] = reason
		default:
			reason = trimmed
		}
	}
	return known
}

// reason returns the reason for the test or for one of its parents, or "".
func (e exceptions) reason(id string) string {
	for exception, reason := range e {
		if isWithin(id, exception) {
			return reason
		}
	}
	return ""
}

func isWithin(id, parent string) bool { return id == parent || strings.HasPrefix(id, parent+"/") }

var failLine = regexp.MustCompile(`(?m)^ *--- FAIL: (\S+)`)

// judge interprets the verbose output of a test. ok says whether its process exited with status 0.
func (e exceptions) judge(id, output string, ok bool) (_ outcome, reason string) {
	suite, name, _ := strings.Cut(id, "/")
	if ok {
		for exception := range e {
			if isWithin(exception, id) {
				return stale, ""
			}
		}
		switch {
		case strings.Contains(output, "--- PASS: "+name+" "):
			return passed, ""
		case strings.Contains(output, "--- SKIP: "+name+" "):
			return skipped, ""
		}
	}
	failures := failLine.FindAllStringSubmatch(output, -1)
	if len(failures) == 0 {
		return failed, ""
	}
	for i, failure := range failures {
		if i+1 < len(failures) && isWithin(failures[i+1][1], failure[1]) {
			continue // A parent fails with its subtest.
		}
		if reason = e.reason(suite + "/" + failure[1]); reason == "" {
			return failed, ""
		}
	}
	return excepted, reason
}

// report lists the tests that did not pass at once, and the totals. It returns an error if a test failed.
func report(w io.Writer, tests []*test) error {
	groups := make(map[string][]string)
	counts := make(map[outcome]int)
	for _, t := range tests {
		counts[t.outcome]++
		heading, line := "", t.id()
		switch {
		case t.outcome == stale:
			heading = "FAILED: passes, so remove it from exceptions.txt"
		case t.outcome.isFailure():
			heading, line = string(t.outcome), line+", see "+t.logFile
		case t.outcome == excepted:
			heading = "Exception: " + t.reason
		case t.outcome == skipped:
			heading = "Skipped by nats.go for every server"
		case t.runs > 1:
			heading = "Passed only when repeated"
		default:
			continue
		}
		groups[heading] = append(groups[heading], line)
	}
	for _, heading := range slices.Sorted(maps.Keys(groups)) {
		fmt.Fprintf(w, "\n%s\n  %s\n", heading, strings.Join(groups[heading], "\n  "))
	}
	failures := counts[failed] + counts[crashed] + counts[stale]
	fmt.Fprintf(w, "\nTests: %d passed, %d failed, %d exceptions, %d skipped\n", counts[passed], failures, counts[excepted], counts[skipped])
	if failures > 0 {
		return errors.New("some tests failed")
	}
	return nil
}

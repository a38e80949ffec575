package client

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
)

// settings holds the flags that change a configuration of type C. Only flags that are given change it, so the same
// flags serve to create and to edit.
type settings[C any] struct {
	flags   []cli.Flag
	changes []func(*C)
}

// noLimit is the flag value that removes a limit.
const noLimit = "none"

// parser is a flag value that passes its text to a function.
type parser func(string) error

func (p parser) Set(text string) error { return p(text) }
func (parser) String() string          { return "" }

// add defines a flag. set is called by apply if the flag was given and parse accepted it.
func (s *settings[C]) add(name, usage string, parse parser, set func(*C)) {
	s.flags = append(s.flags, &cli.GenericFlag{Name: name, Usage: usage, Value: parser(func(text string) error {
		s.changes = append(s.changes, set)
		return parse(text)
	})})
}

// apply returns config with the given flags applied.
func (s *settings[C]) apply(config C) C {
	for _, change := range s.changes {
		change(&config)
	}
	return config
}

// orNoLimit parses like value, but leaves its variable unchanged for noLimit.
func orNoLimit(value cli.Generic) parser {
	return func(text string) error {
		if text == noLimit {
			return nil
		}
		return value.Set(text)
	}
}

func (s *settings[C]) count(name, usage string, set func(*C, int)) {
	n := -1
	s.add(name, usage, orNoLimit(cmdline.Int(&n, 1, math.MaxInt)), func(c *C) { set(c, n) })
}

func (s *settings[C]) size(name, usage string, set func(*C, int64)) {
	n := -1
	s.add(name, usage, orNoLimit(cmdline.Size(&n, math.MaxInt)), func(c *C) { set(c, int64(n)) })
}

func (s *settings[C]) duration(name, usage string, set func(*C, time.Duration)) {
	var d time.Duration
	s.add(name, usage, orNoLimit(cmdline.Duration(&d)), func(c *C) { set(c, d) })
}

func (s *settings[C]) text(name, usage string, set func(*C, string)) {
	var value string
	s.add(name, usage, func(text string) error { value = text; return nil }, func(c *C) { set(c, value) })
}

// list defines a flag that can be repeated.
func (s *settings[C]) list(name, usage string, set func(*C, []string)) {
	var list []string
	s.add(name, usage+"; can be repeated", func(text string) error { list = append(list, text); return nil }, func(c *C) { set(c, list) })
}

// choice defines a flag that selects one of the values by its name in lower case.
func choice[C any, V fmt.Stringer](s *settings[C], name, usage string, set func(*C, V), values ...V) {
	var names []string
	for _, v := range values {
		names = append(names, enumName(v))
	}
	all := strings.Join(names[:len(names)-1], ", ") + " or " + names[len(names)-1]
	var i int
	s.add(name, usage+": "+all, func(text string) error {
		if i = slices.Index(names, text); i < 0 {
			return fmt.Errorf("%q is unknown, use %s", text, all)
		}
		return nil
	}, func(c *C) { set(c, values[i]) })
}

// enumName returns the name that the API has for a constant of nats.go.
func enumName(v fmt.Stringer) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(v.String()), "discard"), "ack")
}

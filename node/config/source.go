package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/nats-io/nats-server/v2/conf"

	"shoal/node/config/errtext"
)

// source is a configuration file. Its text is empty if the file was not found.
type source struct {
	text string
	from Position // position of the include directive
}

// sources holds the main file and its includes, keyed by path.
type sources map[string]source

// parse reads a file with its includes. It returns the values, their digest and any warnings.
func parse(path string) (_ map[string]any, digest string, warnings []Warning, err error) {
	files := make(sources)
	if err := files.read(path, Position{}, nil); err != nil {
		return nil, "", nil, err
	}
	// The parser panics on unbalanced brackets, because it does not check for an empty stack.
	defer func() {
		if recover() != nil {
			err = &Error{Position{File: path}, "its brackets do not match"}
		}
	}()
	values, digest, err := conf.ParseFileWithChecksDigest(path)
	if err != nil {
		return nil, "", nil, files.syntaxError(path, err)
	}
	for path, file := range files {
		warnings = append(warnings, duplicateKeys(path, file.text)...)
	}
	return values, digest, warnings, nil
}

// include matches an include directive.
var include = regexp.MustCompile(`(?m)^(?:[^#/\n]*[\s{;,])?include\s+(?:'([^'\n]+)'|"([^"\n]+)"|([^\s'"#;]+))`)

// Includes returns the files that the text of a configuration includes, relative to its directory.
func Includes(text string) (names []string) {
	for _, m := range include.FindAllStringSubmatch(text, -1) {
		names = append(names, m[1]+m[2]+m[3])
	}
	return names
}

// maxIncludeDepth limits the nesting of includes.
const maxIncludeDepth = 64

// read adds a file and its includes to s. It rejects include cycles, which the parser would follow forever.
func (s sources) read(path string, from Position, parents []string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return readError(path, from, cause(err))
	}
	text := string(data)
	s[path] = source{text, from}
	if strings.HasPrefix(text, "\ufeff") || strings.HasPrefix(text, "\xff\xfe") {
		return &Error{Position{File: path}, "begins with a byte order mark, as some editors for Windows write it; save it as UTF-8 without BOM"}
	}
	parents = append(parents, filepath.Clean(path))
	for _, m := range include.FindAllStringSubmatchIndex(text, -1) {
		var name string
		for i := 2; i < len(m); i += 2 {
			if m[i] >= 0 {
				name = text[m[i]:m[i+1]]
			}
		}
		next, at := filepath.Join(filepath.Dir(path), name), Position{File: path, Line: lineOf(text, m[1])}
		for _, file := range parents {
			if file == next || len(parents) == maxIncludeDepth {
				return &Error{at, fmt.Sprintf("includes %s, which includes this file again", name)}
			}
		}
		if _, err := os.Stat(next); err != nil {
			s[next] = source{from: at}
			continue // the match may not be a real directive; the parser decides
		}
		if err := s.read(next, at, parents); err != nil {
			return err
		}
	}
	return nil
}

// readError returns the error for an unreadable file, positioned at its include directive if it has one.
func readError(path string, from Position, reason string) error {
	if from.File == "" {
		return &Error{Position{File: path}, "cannot be read: " + reason}
	}
	return &Error{from, fmt.Sprintf("includes %s, which cannot be read: %s", path, reason)}
}

// cause returns the reason for a file error without the path, which the caller already prints.
func cause(err error) string {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		return errno.Error()
	}
	return err.Error()
}

// Patterns for the parser's errors, which have no types and mostly no structured position.
var (
	inInclude   = regexp.MustCompile(`(?s)^error parsing include file '(.*?)', (.*)$`)
	atLine      = regexp.MustCompile(`(?s)^Parse error on line (\d+): '(.*)'$`)
	noVariable  = regexp.MustCompile(`(?s)^variable reference for '(.*)' on line (\d+) can not be found$`)
	badVariable = regexp.MustCompile(`(?s)^variable reference for '.*' on line (\d+) could not be parsed: `)
	incomplete  = regexp.MustCompile(`(?s)^config is invalid \(.*:(\d+):(\d+)\)$`)
)

// syntaxError converts a parser error to an [Error]. It omits quoted parts of the file, because they may
// belong to a secret.
func (s sources) syntaxError(path string, err error) error {
	text := err.Error()
	for {
		m := inInclude.FindStringSubmatch(text)
		if m == nil {
			break
		}
		path, text = filepath.Join(filepath.Dir(path), m[1]), m[2]
	}
	at := Position{File: path}
	number := func(s string) int { n, _ := strconv.Atoi(s); return n }
	if m := atLine.FindStringSubmatch(text); m != nil {
		at.Line = number(m[1])
		return &Error{at, redactParserError(m[2])}
	}
	if m := noVariable.FindStringSubmatch(text); m != nil {
		at.Line = number(m[2])
		return &UndefinedError{&Error{at, s.undefinedVariable(path, m[1])}, m[1]}
	}
	if m := badVariable.FindStringSubmatch(text); m != nil {
		at.Line = number(m[1])
		return &Error{at, "an environment variable has an invalid value"}
	}
	if m := incomplete.FindStringSubmatch(text); m != nil {
		at.Line, at.Column = number(m[1]), number(m[2])
		return &Error{at, "a key has no value"}
	}
	switch {
	case strings.Contains(text, "out of the range"):
		return &Error{at, "a number is too large; a string of digits needs quotes"}
	case strings.HasPrefix(text, "open "), strings.HasPrefix(text, "read "):
		return readError(path, s[path].from, text[strings.LastIndex(text, ": ")+2:])
	}
	return &Error{at, "has a value that cannot be read"}
}

// isVariableName reports whether a name looks like a conventional variable name and not like a password.
var isVariableName = regexp.MustCompile(`^[A-Z][A-Z_]*$`).MatchString

// undefinedVariable returns the message for an undefined variable. It omits the name if it may be part of a
// secret.
func (s sources) undefinedVariable(path, name string) string {
	const missing = " is neither defined above nor in the environment"
	if !isVariableName(name) {
		return "a variable" + missing + "; a string that begins with $ needs quotes"
	}
	var names []string
	for _, k := range keysOf(s[path].text) {
		names = append(names, k.name)
	}
	if near := errtext.Nearest(name, names); near != "" {
		return "$" + name + missing + ", did you mean $" + near + "?"
	}
	return "$" + name + missing
}

// redactParserError removes quoted file content from a parser message.
func redactParserError(text string) string {
	text, _, _ = strings.Cut(text, ", but got")
	text, _, _ = strings.Cut(text, ". Only the following")
	for _, prefix := range []string{"Invalid escape character", "Expected a digit"} {
		if strings.HasPrefix(text, prefix) {
			text = prefix
		}
	}
	text = strings.TrimRight(text, ". ")
	if text == "" {
		return "cannot be read"
	}
	return strings.ToLower(text[:1]) + text[1:]
}

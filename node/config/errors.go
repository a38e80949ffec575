package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Position is a place in a configuration file. Line and Column count from 1; 0 is unknown.
type Position struct {
	File         string
	Line, Column int
}

// String formats the position as file:line:column.
func (p Position) String() string {
	switch {
	case p.Line == 0:
		return p.File
	case p.Column == 0:
		return fmt.Sprintf("%s:%d", p.File, p.Line)
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

// Error is an error in a configuration file. It never contains a secret.
type Error struct {
	Position
	Text string
}

// Error implements error.
func (e *Error) Error() string { return e.String() + ": " + e.Text }

// UndefinedError is the error for a variable that has no value.
type UndefinedError struct {
	Err  *Error
	Name string // may be a part of a secret that lacks its quotes
}

// Error implements error.
func (e *UndefinedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *UndefinedError) Unwrap() error { return e.Err }

// Errors lists all errors in a configuration, in file order.
type Errors []*Error

// Error returns one line per error.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i := range e {
		lines[i] = e[i].Error()
	}
	return strings.Join(lines, "\n")
}

// Warning describes a setting that is accepted but needs the operator's attention.
type Warning struct {
	Position
	Text string
	// Unsupported names the setting and what shoal lacks, if the warning replaces an error.
	Unsupported string
}

// String formats the warning like an error.
func (w Warning) String() string { return w.Position.String() + ": " + w.Text }

// loader collects settings, errors and warnings while a file is read.
type loader struct {
	settings          *Settings
	ignoreUnsupported bool
	errors            Errors
	warnings          []Warning
	users             map[string]Position // keyed by name or nkey
	known             map[string][]string // valid keys of each block, by block path
	defined           map[string]bool     // keys seen so far, which may serve as variables
}

func newLoader(s *Settings) *loader {
	return &loader{settings: s, users: make(map[string]Position), known: make(map[string][]string), defined: make(map[string]bool)}
}

func (l *loader) errorf(at Position, format string, args ...any) {
	l.errors = append(l.errors, &Error{at, fmt.Sprintf(format, args...)})
}

func (l *loader) warnf(at Position, format string, args ...any) {
	l.warnings = append(l.warnings, Warning{Position: at, Text: fmt.Sprintf(format, args...)})
}

// refuse records an unsupported feature as an error, or as a warning if ignoreUnsupported is set.
func (l *loader) refuse(at Position, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if l.ignoreUnsupported {
		l.warnings = append(l.warnings, Warning{at, text + ": ignored", text})
		return
	}
	l.errorf(at, "%s; remove it, or start with --ignore_unsupported", text)
}

// result returns the warnings and the errors in the order of the file.
func (l *loader) result() ([]Warning, error) {
	slices.SortStableFunc(l.warnings, func(a, b Warning) int { return a.compare(b.Position) })
	if len(l.errors) == 0 {
		return l.warnings, nil
	}
	slices.SortStableFunc(l.errors, func(a, b *Error) int { return a.compare(b.Position) })
	return l.warnings, l.errors
}

func (p Position) compare(o Position) int {
	return cmp.Or(cmp.Compare(p.File, o.File), cmp.Compare(p.Line, o.Line), cmp.Compare(p.Column, o.Column))
}

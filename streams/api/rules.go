package api

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/subjects"
)

// Limits of streams and consumers alike.
const (
	maxName        = 255
	maxDescription = 4096
	maxMetadata    = 128 << 10
	minInterval    = 100 * time.Millisecond
)

const (
	blanks         = " \t\r\n\f"
	pathSeparators = `/\`
	nameRule       = `can not contain '.', '*', '>', '\', '/'`
)

// rules keeps the first error of a series of checks.
type rules struct {
	err      *Error
	pedantic bool
}

// refuse records an error if broken is true.
func (r *rules) refuse(broken bool, code Code, args ...any) {
	if broken && r.err == nil {
		r.err = code.Err(args...)
	}
}

// invalid is refuse for the rules that have no code of their own.
func (r *rules) invalid(broken bool, text string) { r.refuse(broken, CodeInvalidConfig, text) }

// adjust sets a field if needed is true. In pedantic mode, it also records an error with the text.
func adjust[T any](r *rules, needed bool, field *T, value T, text string) {
	if needed {
		r.refuse(r.pedantic, CodePedantic, text)
		*field = value
	}
}

// defaultUnlimited replaces a limit of 0 or less with -1.
func defaultUnlimited[T int | int32 | int64](r *rules, limit *T, name string) {
	adjust(r, *limit < -1, limit, -1, name+" must be set to -1")
	*limit = cmp.Or(*limit, -1)
}

func zeroNegative[T int | time.Duration](r *rules, field *T, name string) {
	adjust(r, *field < 0, field, 0, name+" must not be negative")
}

// IsName reports whether s has only the characters of a stream, consumer or domain name.
func IsName(s string) bool { return s != "" && !strings.ContainsAny(s, ".*>"+blanks+pathSeparators) }

// IsPattern reports whether s is a valid subject, with or without wildcards.
func IsPattern(s string) bool { return subjects.Valid(s) && !strings.ContainsAny(s, blanks) }

// IsLiteral reports whether s is a valid subject without wildcards.
func IsLiteral(s string) bool { return IsPattern(s) && !subjects.HasWildcard(s) }

// Overlap reports whether some subject matches a pattern of both lists. The patterns must be valid.
func Overlap(list []string, others ...string) bool {
	return slices.ContainsFunc(list, func(a string) bool {
		return slices.ContainsFunc(others, func(b string) bool { return overlap(a, b) })
	})
}

func overlap(a, b string) bool {
	for a != "" && b != "" {
		var x, y string
		x, a, _ = strings.Cut(a, ".")
		y, b, _ = strings.Cut(b, ".")
		if x == ">" || y == ">" {
			return true
		}
		if x != y && x != "*" && y != "*" {
			return false
		}
	}
	return a == b
}

// nested reports whether one pattern covers the other.
func nested(a, b string) bool { return subjects.Covers(a, b) || subjects.Covers(b, a) }

// findConflict returns two patterns of the list for which conflict is true. Literal subjects are assumed to
// conflict with each other only if they are equal, which keeps long lists cheap.
func findConflict(list []string, conflict func(a, b string) bool) (a, b string, found bool) {
	seen := make(map[string]bool, len(list))
	for i, s := range list {
		if seen[s] {
			return s, s, true
		}
		seen[s] = true
		if !subjects.HasWildcard(s) {
			continue
		}
		for j, other := range list {
			if i != j && conflict(s, other) {
				return list[min(i, j)], list[max(i, j)], true
			}
		}
	}
	return "", "", false
}

// Compile returns the transform, or nil if Dest is empty and subjects stay unchanged.
func (t SubjectTransform) Compile() (*subjects.Transform, error) {
	if t.Dest == "" {
		return nil, nil
	}
	const maxDest, maxReferences = 4096, 64 // each reference may repeat most of the subject
	if len(t.Dest) > maxDest || strings.Count(t.Dest, "$")+strings.Count(t.Dest, "{{") > maxReferences {
		return nil, errors.New("invalid mapping destination: too long")
	}
	src, dest := cmp.Or(t.Src, ">"), strings.Split(t.Dest, ".")
	if !IsPattern(src) || slices.Contains(dest, "*") || slices.Contains(dest, ">") != strings.HasSuffix("."+src, ".>") {
		return nil, errors.New("invalid subject")
	}
	compiled, err := subjects.NewTransform(src, t.Dest)
	if err != nil {
		return nil, fmt.Errorf("invalid mapping destination: %w", err)
	}
	if !IsPattern(compiled.Pattern()) {
		return nil, errors.New("invalid subject")
	}
	return compiled, nil
}

func (t SubjectTransform) check(r *rules, badSrc, badDest Code) {
	r.refuse(t.Src != "" && !IsPattern(t.Src), badSrc, "invalid subject "+t.Src)
	_, err := t.Compile()
	r.refuse(err != nil, badDest, err)
}

// refuseLong refuses a list that is too long to compare its elements in pairs, and reports whether it did.
func (r *rules) refuseLong(n int, name string) bool {
	const maxList = 10_000
	if n > maxList {
		r.invalid(true, fmt.Sprintf("too many %s, maximum allowed is %d", name, maxList))
	}
	return n > maxList
}

// CheckTime refuses a time that JSON can decode but not encode, in its own zone or in UTC. t may be nil.
func CheckTime(field string, t *time.Time) *Error {
	if t == nil {
		return nil
	}
	if _, err := t.MarshalText(); err != nil || t.UTC().Year() < 0 || t.UTC().Year() > 9999 {
		return CodeInvalidJSON.Err(field + " must be in the years 0 to 9999, with a zone offset below 24 hours")
	}
	return nil
}

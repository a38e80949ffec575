package config

import (
	"slices"
	"strings"
	"time"
)

// value is a parsed value with its position. The value of a key has the position of the key.
type value struct {
	data any // string, bool, int64, float64, time.Time, []value or []entry
	at   Position
}

// entry is a key with its value. Entries are in the order of the file.
type entry struct {
	key string
	value
	variable bool // used as a variable, so it need not be a known key
}

// token is the parser's wrapper around a value.
type token interface {
	Value() any
	Line() int
	Position() int
	SourceFile() string
	IsUsedVariable() bool
}

// unwrap converts the parser's result to a value. Data from the environment has no position and inherits the
// enclosing one.
func unwrap(data any, at Position) value {
	if t, ok := data.(token); ok {
		column := t.Position()
		if t.Line() == 1 {
			column++ // the parser counts from the end of the line before
		}
		return unwrap(t.Value(), Position{t.SourceFile(), t.Line(), column})
	}
	switch d := data.(type) {
	case []any:
		list := make([]value, len(d))
		for i := range d {
			list[i] = unwrap(d[i], at)
			if in, ok := list[i].data.([]entry); ok && len(in) > 0 {
				list[i].at = in[0].at // the parser positions a block without a key at its end
			}
		}
		return value{list, at}
	case map[string]any:
		entries := make([]entry, 0, len(d))
		for key, v := range d {
			t, ok := v.(token)
			entries = append(entries, entry{key, unwrap(v, at), ok && t.IsUsedVariable()})
		}
		slices.SortFunc(entries, func(a, b entry) int {
			if c := a.at.compare(b.at); c != 0 {
				return c
			}
			return strings.Compare(a.key, b.key)
		})
		return value{entries, at}
	}
	return value{data, at}
}

// kind describes the type of v for an error message. It omits the content, which may be a secret.
func (v *value) kind() string {
	switch v.data.(type) {
	case string:
		return "a string"
	case bool:
		return "true or false"
	case int64:
		return "a number"
	case float64:
		return "a number with a fraction"
	case time.Time:
		return "a date"
	case []value:
		return "a list"
	case []entry:
		return "a block"
	}
	return "nothing"
}

// list returns the elements of a list. Any other value becomes a list of one element.
func (v *value) list() []value {
	if list, ok := v.data.([]value); ok {
		return list
	}
	return []value{*v}
}

// equals reports whether two values are equal, ignoring their positions.
func (v *value) equals(other *value) bool {
	switch d := v.data.(type) {
	case []value:
		o, ok := other.data.([]value)
		return ok && slices.EqualFunc(d, o, func(a, b value) bool { return a.equals(&b) })
	case []entry:
		o, ok := other.data.([]entry)
		return ok && slices.EqualFunc(d, o, func(a, b entry) bool { return a.key == b.key && a.equals(&b.value) })
	}
	switch other.data.(type) {
	case []value, []entry:
		return false // they cannot be compared by ==
	}
	return v.data == other.data
}

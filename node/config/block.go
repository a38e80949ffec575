package config

import (
	"fmt"
	"math"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/node"
	"shoal/node/config/errtext"
)

// block is a section in braces, or the whole file. Its methods consume keys one by one. Keys that remain at
// the end are unknown.
type block struct {
	*loader
	path    string // prefix of its keys, such as "cluster."
	at      Position
	entries []entry
	taken   []bool
	names   []string // valid keys, collected by take
}

// block returns v as a block with the given key path. If v is not a block, it records an error and returns an
// empty block.
func (l *loader) block(v *value, path string) *block {
	b := &block{loader: l, path: path + ".", at: v.at}
	entries, ok := v.data.([]entry)
	if !ok {
		l.errorf(v.at, "%s: must be a block in braces, not %s", path, v.kind())
	}
	b.entries, b.taken = entries, make([]bool, len(entries))
	for _, e := range entries {
		l.defined[e.key] = true
	}
	return b
}

// take consumes a key and returns its value, or nil if it is absent. The first name is canonical and the
// others are aliases. The last occurrence wins. A key that is used as a variable wins only if there is no
// other.
func (b *block) take(names ...string) *value {
	b.names = append(b.names, names...)
	var found *entry
	for i := range b.entries {
		e := &b.entries[i]
		if b.taken[i] || !slices.Contains(names, strings.ToLower(e.key)) {
			continue
		}
		b.taken[i] = true
		switch {
		case found == nil, found.variable && !e.variable:
		case e.variable && !found.variable:
			continue
		default:
			b.duplicate(found, e)
		}
		found = e
	}
	if found == nil {
		return nil
	}
	b.settings.keys[b.path+names[0]] = found.at
	return &found.value
}

// duplicate warns that later overrides first. Two different blocks are an error, because overriding would
// discard several settings.
func (b *block) duplicate(first, later *entry) {
	same := first.equals(&later.value)
	if _, isBlock := later.data.([]entry); isBlock && !same {
		b.fail(later.at, later.key, "duplicates the block %s in line %d, merge the two", first.key, first.at.Line)
		return
	}
	b.warnDuplicate(first.key, first.at, later.key, later.at, same)
}

// warnDuplicate warns that the key later overrides or repeats the key first.
func (b *block) warnDuplicate(first string, firstAt Position, later string, at Position, same bool) {
	format := "overrides %s in line %d, which has another value; remove one of them"
	if same {
		format = "repeats %s in line %d, one of them is enough"
	}
	b.warnf(at, "%s%s: "+format, b.prefix(), later, first, firstAt.Line)
}

// has reports whether any of the keys is present. It does not consume them.
func (b *block) has(names ...string) bool {
	return slices.ContainsFunc(b.entries, func(e entry) bool { return slices.Contains(names, strings.ToLower(e.key)) })
}

// keyAt returns the key at a position, as spelled in the file.
func (b *block) keyAt(at Position) string {
	i := slices.IndexFunc(b.entries, func(e entry) bool { return e.at == at })
	return b.entries[i].key
}

// isVariable reports whether all keys with these names are used as variables.
func (b *block) isVariable(names ...string) bool {
	return !slices.ContainsFunc(b.entries, func(e entry) bool { return !e.variable && slices.Contains(names, strings.ToLower(e.key)) })
}

// done records an error for each key that was neither consumed nor used as a variable.
func (b *block) done() {
	b.known[b.prefix()] = b.names
	for i, e := range b.entries {
		if b.taken[i] || e.variable {
			continue
		}
		if !isWord(e.key) {
			// Do not print the key, because it may be part of a secret.
			b.errorf(e.at, "expected a key; look for a syntax error before this position, such as an unbalanced bracket or quote")
			continue
		}
		key := strings.ToLower(e.key)
		hint := misplacedHint(key)
		if name := errtext.Nearest(key, b.names); name != "" && hint == "" {
			hint = fmt.Sprintf(", did you mean %s?", name)
		}
		if isVariableName(e.key) {
			hint = fmt.Sprintf(", and nothing refers to it as $%s without quotes", e.key)
		}
		b.errorf(e.at, "unknown key %q%s", e.key, hint)
	}
}

// wrongType records that v has the wrong type.
func (b *block) wrongType(v *value, name, wanted string) {
	b.errorf(v.at, "%s%s: must be %s, not %s", b.prefix(), name, wanted, v.kind())
}

func (b *block) prefix() string { return strings.TrimPrefix(b.path, ".") }

func (b *block) fail(at Position, name, format string, args ...any) {
	b.errorf(at, "%s%s: %s", b.prefix(), name, fmt.Sprintf(format, args...))
}

// textOf returns v as a string. It records an error and reports false if v is not a string or contains an
// invitation.
func (b *block) textOf(v *value, name string) (string, bool) {
	text, ok := v.data.(string)
	if !ok {
		wanted := "a string"
		if _, isList := v.data.([]value); !isList {
			wanted = "a quoted string"
		}
		b.wrongType(v, name, wanted)
	}
	if variable, ok := strings.CutPrefix(text, "$"); ok {
		if _, inEnvironment := os.LookupEnv(variable); inEnvironment || b.defined[variable] {
			b.warnf(v.at, "%s%s: is the literal string %q because of its quotes; remove them to use the variable", b.prefix(), name, text)
		}
	}
	if HasInvitation(text) {
		b.fail(v.at, name, "%v", ErrInvitation)
		return "", false
	}
	return text, ok
}

func (b *block) text(to *string, names ...string) {
	if v := b.take(names...); v != nil {
		if text, ok := b.textOf(v, names[0]); ok {
			*to = text
		}
	}
}

func (b *block) flag(to *bool, names ...string) {
	if v := b.take(names...); v != nil {
		on, ok := v.data.(bool)
		if !ok {
			b.wrongType(v, names[0], "true or false")
			return
		}
		*to = on
	}
}

// number stores an integer from min to max.
func (b *block) number(to *int, min, max int, names ...string) {
	if v := b.take(names...); v != nil {
		n, ok := v.data.(int64)
		switch {
		case !ok:
			b.wrongType(v, names[0], "a whole number, which may have a unit as in 64MB")
		case n < int64(min):
			b.fail(v.at, names[0], "%d is too small, use at least %d", n, min)
		case n > int64(max):
			b.fail(v.at, names[0], "%d is too large, use %d at most", n, max)
		default:
			*to = int(n)
		}
	}
}

// limit stores a limit. Both -1 and 0 mean unlimited and are stored as 0.
func (b *block) limit(to *int, names ...string) {
	n := *to
	b.number(&n, -1, math.MaxInt32, names...)
	*to = max(n, 0)
}

// port stores a port. If the file says 0, it stores the argument zero.
func (b *block) port(to *int, zero int, names ...string) {
	if v := b.take(names...); v != nil {
		n, ok := v.data.(int64)
		if !ok {
			b.wrongType(v, names[0], "a port")
			return
		}
		b.storePort(to, v.at, names[0], n, zero)
	}
}

func (b *block) storePort(to *int, at Position, name string, n int64, zero int) {
	switch {
	case n == 0:
		*to = zero
	case n != node.RandomPort && (n < 0 || n > math.MaxUint16):
		b.fail(at, name, "%d is not a port, use 1 to 65535, or -1 for any free one", n)
	default:
		*to = int(n)
	}
}

// listen stores a port, or host:port.
func (b *block) listen(host *string, port *int, zero int, names ...string) {
	v := b.take(names...)
	if v == nil {
		return
	}
	if n, ok := v.data.(int64); ok {
		b.storePort(port, v.at, names[0], n, zero)
		return
	}
	text, ok := v.data.(string)
	if !ok {
		b.wrongType(v, names[0], "a port, or a host and a port as in 127.0.0.1:4222")
		return
	}
	h, p, err := net.SplitHostPort(text)
	n, numberErr := strconv.ParseInt(p, 10, 32)
	if err != nil || numberErr != nil {
		b.fail(v.at, names[0], "%s is not a host and a port, write it like 127.0.0.1:4222 or [::1]:4222", errtext.RedactURL(text))
		return
	}
	if h != "" {
		*host = h
	}
	b.storePort(port, v.at, names[0], n, zero)
}

// address stores a listen address from the key listen or the keys host and port. The argument zero replaces
// port 0.
func (b *block) address(host *string, port *int, zero int) {
	b.listenOr(host, port, zero, "listen", []string{"host", "net"}, []string{"port"})
}

// listenOr stores a host and a port from the combined key listen or from separate keys. The last key in the
// file wins.
func (b *block) listenOr(host *string, port *int, zero int, listen string, hosts, ports []string) {
	const unset = math.MinInt
	name, number := "", unset
	b.listen(&name, &number, zero, listen)
	separateHost, separatePort := "", unset
	b.text(&separateHost, hosts...)
	b.port(&separatePort, zero, ports...)
	warned := len(b.warnings)
	if separateHost != "" && (name == "" || b.resolveConflict(hosts[0], listen, separateHost == name)) {
		name = separateHost
	}
	if separatePort != unset && (number == unset || b.resolveConflict(ports[0], listen, separatePort == number)) {
		number = separatePort
	}
	if len(b.warnings) == warned+2 { // merge the warnings about host and port
		b.warnings = b.warnings[:warned]
		b.warnf(b.settings.keys[b.path+listen], "%s%s: is set together with %s and %s, and the last key wins; remove one or the other",
			b.prefix(), listen, hosts[0], ports[0])
	}
	if name != "" {
		*host = name
	}
	if number != unset {
		*port = number
	}
}

// resolveConflict warns that two keys set the same option, and reports whether name overrides other.
func (b *block) resolveConflict(name, other string, same bool) bool {
	at, otherAt := b.settings.keys[b.path+name], b.settings.keys[b.path+other]
	name, other = b.keyAt(at), b.keyAt(otherAt)
	if at.compare(otherAt) < 0 {
		b.warnDuplicate(name, at, other, otherAt, same)
		return false
	}
	b.warnDuplicate(other, otherAt, name, at, same)
	return true
}

// duration stores a positive duration. A plain number means seconds and causes a warning unless secondsOK is
// set.
func (b *block) duration(to *time.Duration, secondsOK bool, names ...string) {
	if v := b.take(names...); v != nil {
		if d, ok := b.durationOf(v, secondsOK, names[0]); ok {
			if d <= 0 {
				b.fail(v.at, names[0], "%v is too short, use more than 0s", d)
				return
			}
			*to = d
		}
	}
}

func (b *block) durationOf(v *value, secondsOK bool, name string) (d time.Duration, ok bool) {
	var seconds float64
	switch n := v.data.(type) {
	case string:
		d, err := time.ParseDuration(n)
		if err != nil {
			b.fail(v.at, name, "%q is not a duration, write it like 500ms, 10s or 2m", n)
		}
		return d, err == nil
	case int64:
		seconds = float64(n)
	case float64:
		seconds = n
	default:
		b.wrongType(v, name, `a duration, as in "10s"`)
		return 0, false
	}
	const maxSeconds = 1e9
	if !(math.Abs(seconds) < maxSeconds) {
		b.fail(v.at, name, "the number of seconds is too large")
		return 0, false
	}
	d = time.Duration(seconds * float64(time.Second))
	if !secondsOK {
		b.warnf(v.at, "%s%s: a plain number is taken as seconds, write %q to be clear", b.prefix(), name, d)
	}
	return d, true
}

// texts returns a list of strings. A single string counts as a list. ok is false if the key is absent.
func (b *block) texts(names ...string) (list []string, ok bool) {
	v := b.take(names...)
	if v == nil {
		return nil, false
	}
	return b.textsOf(v, names[0]), true
}

func (b *block) textsOf(v *value, name string) []string {
	list := []string{}
	for _, one := range v.list() {
		if text, ok := b.textOf(&one, name); ok {
			list = append(list, text)
		}
	}
	return list
}

// blocks returns the blocks of a list.
func (b *block) blocks(v *value, name string) []*block {
	if _, ok := v.data.([]value); !ok {
		b.wrongType(v, name, "a list in square brackets")
		return nil
	}
	var list []*block
	for _, one := range v.list() {
		list = append(list, b.block(&one, b.prefix()+name))
	}
	return list
}

// unsupported rejects the key of a feature that shoal lacks, unless its value disables the feature.
func (b *block) unsupported(feature string, names ...string) {
	if v := b.take(names...); v != nil && !isOff(v) && !b.isVariable(names...) {
		b.refuse(v.at, "%s%s: shoal has no %s", b.prefix(), names[0], feature)
	}
}

// noEffect accepts a key that has no effect in shoal, with a warning.
func (b *block) noEffect(reason string, names ...string) {
	if v := b.take(names...); v != nil {
		b.warnf(v.at, "%s%s: has no effect, %s", b.prefix(), names[0], reason)
	}
}

// isOff reports whether v disables a feature.
func isOff(v *value) bool {
	switch d := v.data.(type) {
	case bool:
		return !d
	case string:
		return slices.Contains([]string{"", "off", "disabled", "disable", "false", "no"}, strings.ToLower(d))
	}
	return false
}

// isWord reports whether a string has the form of a configuration key.
var isWord = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]*$`).MatchString

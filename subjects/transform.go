package subjects

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
)

// Transform rewrites subjects that match a source pattern. NATS calls this subject mapping. The destination
// is a subject that may contain these tokens, where n numbers the source's "*" wildcards from 1:
//
//	$n or {{wildcard(n)}}      the token that wildcard n matched
//	{{partition(m,n,...)}}     a hash of the listed wildcards' tokens, modulo m
//	{{split(n,sep)}}           the token, split at each sep
//	{{splitFromLeft(n,i)}}     the token, split after i characters; splitFromRight counts from the end
//	{{sliceFromLeft(n,i)}}     the token, split every i characters; sliceFromRight counts from the end
//	{{left(n,i)}}              the first i characters of the token; right takes the last i
//	{{random(m)}}              a random number below m
//
// A final ">" copies the tokens that the source's ">" matched. A destination without these functions may use
// "*" to copy the wildcards in order.
type Transform struct {
	from   string
	toText string // the destination as it was written
	to     []destToken
	wild   []int // positions of the "*" tokens in from
	tail   bool  // from ends with ">"
	static string
}

// destToken is a token of the destination: literal text, or a function of the source tokens.
type destToken struct {
	text string
	eval func(tokens []string) string
	rest bool // the token is ">"
}

// NewTransform returns the transform from the pattern from to the destination to, or an error if either is
// invalid.
func NewTransform(from, to string) (*Transform, error) {
	if !Valid(from) {
		return nil, fmt.Errorf("%q is not a subject", from)
	}
	if to == "" || !Valid(to) {
		return nil, fmt.Errorf("%q is not a subject", to)
	}
	t := &Transform{from: from, toText: to}
	source := strings.Split(from, ".")
	for i, token := range source {
		switch token {
		case "*":
			t.wild = append(t.wild, i)
		case ">":
			t.tail = true
		}
	}
	stars, functions := 0, false
	for _, token := range splitDestination(to) {
		p := destToken{text: token}
		switch {
		case token == ">":
			if !t.tail {
				return nil, fmt.Errorf("%q ends with > but %q does not", to, from)
			}
			p.rest = true
		case token == "*":
			stars++
			if stars > len(t.wild) {
				return nil, fmt.Errorf("%q has more wildcards than %q", to, from)
			}
			p.eval = t.wildcard(stars)
		default:
			var err error
			if p.eval, err = t.function(token); err != nil {
				return nil, fmt.Errorf("%q: %w", to, err)
			}
			functions = functions || p.eval != nil
		}
		t.to = append(t.to, p)
	}
	switch {
	case stars > 0 && functions:
		return nil, fmt.Errorf("%q has both * and functions, use $1 for *", to)
	case stars > 0 && stars < len(t.wild):
		return nil, fmt.Errorf("%q has fewer wildcards than %q", to, from)
	case stars == 0 && !functions && (len(t.to) == 0 || !t.to[len(t.to)-1].rest):
		t.static = to
	}
	return t, nil
}

// splitDestination splits at dots that are not within {{ }}.
func splitDestination(to string) []string {
	var tokens []string
	depth, start := 0, 0
	for i := range len(to) {
		switch {
		case strings.HasPrefix(to[i:], "{{"):
			depth++
		case strings.HasPrefix(to[i:], "}}") && depth > 0:
			depth--
		case to[i] == '.' && depth == 0:
			tokens = append(tokens, to[start:i])
			start = i + 1
		}
	}
	return append(tokens, to[start:])
}

// Equal reports whether both transforms have the same source and destination text.
func (t *Transform) Equal(other *Transform) bool {
	return t.from == other.from && t.toText == other.toText
}

// Pattern returns the destination with "*" in place of each computed token.
func (t *Transform) Pattern() string {
	tokens := make([]string, len(t.to))
	for i, p := range t.to {
		if tokens[i] = p.text; p.eval != nil {
			tokens[i] = "*"
		}
	}
	return strings.Join(tokens, ".")
}

// Apply returns the transformed subject and reports whether subject matches the source pattern. Wildcards in
// subject are copied like other tokens.
func (t *Transform) Apply(subject string) (string, bool) {
	if !Covers(t.from, subject) {
		return "", false
	}
	if t.static != "" {
		return t.static, true
	}
	tokens := strings.Split(subject, ".")
	var b strings.Builder
	for i, p := range t.to {
		if i > 0 {
			b.WriteByte('.')
		}
		switch {
		case p.rest:
			b.WriteString(strings.Join(tokens[strings.Count(t.from, "."):], "."))
		case p.eval != nil:
			b.WriteString(p.eval(tokens))
		default:
			b.WriteString(p.text)
		}
	}
	return b.String(), true
}

// Reverse returns the inverse transform. It exists only if the destination uses every wildcard exactly once
// and unmodified.
func (t *Transform) Reverse() (*Transform, bool) {
	source := strings.Split(t.from, ".")
	at := make(map[int]int) // source wildcard number -> destination wildcard number
	stars := 0
	for _, p := range t.to {
		if p.eval == nil {
			continue
		}
		stars++
		n := t.plainWildcard(p.text, stars)
		if n == 0 || at[n] != 0 {
			return nil, false
		}
		at[n] = stars
	}
	if len(at) != len(t.wild) || t.tail != (len(t.to) > 0 && t.to[len(t.to)-1].rest) {
		return nil, false
	}
	for n, i := range t.wild {
		source[i] = "$" + strconv.Itoa(at[n+1])
	}
	back, err := NewTransform(t.Pattern(), strings.Join(source, "."))
	return back, err == nil
}

// plainWildcard returns the number of the wildcard that token copies unmodified, or 0 for any other token.
func (t *Transform) plainWildcard(token string, star int) int {
	if token == "*" {
		return star
	}
	if name, args, ok := parseCall(token); ok && name == "wildcard" && len(args) == 1 {
		n, _ := strconv.Atoi(args[0])
		return n
	}
	if rest, ok := strings.CutPrefix(token, "$"); ok {
		n, _ := strconv.Atoi(rest)
		return n
	}
	return 0
}

func (t *Transform) wildcard(n int) func([]string) string {
	at := t.wild[n-1]
	return func(tokens []string) string { return tokens[at] }
}

// function returns the function that computes a destination token, or nil for literal text.
func (t *Transform) function(token string) (func([]string) string, error) {
	if number, ok := strings.CutPrefix(token, "$"); ok {
		n, err := strconv.Atoi(number)
		if err != nil {
			return nil, nil
		}
		if n < 1 || n > len(t.wild) {
			return nil, fmt.Errorf("there is no wildcard %d", n)
		}
		return t.wildcard(n), nil
	}
	name, args, ok := parseCall(token)
	switch {
	case !ok && strings.Contains(token, "{{"):
		return nil, fmt.Errorf("%q is not a function, write {{name(arguments)}}", token)
	case !ok:
		return nil, nil
	case name == "split" || name == "Split":
		return t.split(args)
	}
	numbers := make([]int, len(args))
	for i, arg := range args {
		n, err := strconv.Atoi(arg)
		if err != nil || n < 0 {
			return nil, fmt.Errorf("%s: %q is not a number", name, arg)
		}
		numbers[i] = n
	}
	return t.numeric(strings.ToLower(name), numbers)
}

// parseCall parses a token of the form {{name(arguments)}}.
func parseCall(token string) (name string, args []string, ok bool) {
	body, ok := strings.CutPrefix(token, "{{")
	if !ok {
		return "", nil, false
	}
	if body, ok = strings.CutSuffix(body, "}}"); !ok {
		return "", nil, false
	}
	name, list, ok := strings.Cut(strings.TrimSpace(body), "(")
	if !ok {
		return "", nil, false
	}
	if list, ok = strings.CutSuffix(strings.TrimSpace(list), ")"); !ok {
		return "", nil, false
	}
	for arg := range strings.SplitSeq(list, ",") {
		args = append(args, strings.TrimSpace(arg))
	}
	return strings.TrimSpace(name), args, true
}

var errArguments = errors.New("wrong number of arguments")

func (t *Transform) split(args []string) (func([]string) string, error) {
	if len(args) != 2 || args[1] == "" || strings.ContainsAny(args[1], ". ") {
		return nil, fmt.Errorf("split: %w, or a delimiter with a dot or a space", errArguments)
	}
	n, err := strconv.Atoi(args[0])
	if err != nil || n < 1 || n > len(t.wild) {
		return nil, fmt.Errorf("split: there is no wildcard %s", args[0])
	}
	token, delimiter := t.wildcard(n), args[1]
	return func(tokens []string) string {
		parts := strings.FieldsFunc(strings.ReplaceAll(token(tokens), delimiter, "."), func(r rune) bool { return r == '.' })
		return strings.Join(parts, ".")
	}, nil
}

// numeric returns the named function for arguments that are all numbers.
func (t *Transform) numeric(name string, args []int) (func([]string) string, error) {
	switch name {
	case "partition":
		return t.partition(args)
	case "random":
		if len(args) != 1 || args[0] < 1 {
			return nil, fmt.Errorf("random: %w, it takes one number above 0", errArguments)
		}
		return func([]string) string { return strconv.Itoa(rand.IntN(args[0])) }, nil
	}
	fn, ok := tokenFuncs[name]
	want := 2
	switch {
	case name == "wildcard":
		want = 1
	case !ok:
		return nil, fmt.Errorf("there is no function %s", name)
	}
	if len(args) != want {
		return nil, fmt.Errorf("%s: %w", name, errArguments)
	}
	if args[0] < 1 || args[0] > len(t.wild) {
		return nil, fmt.Errorf("%s: there is no wildcard %d", name, args[0])
	}
	token := t.wildcard(args[0])
	if name == "wildcard" {
		return token, nil
	}
	return func(tokens []string) string { return fn(token(tokens), args[1]) }, nil
}

// partition returns the partition function. It uses FNV-1a, so that all servers agree.
func (t *Transform) partition(args []int) (func([]string) string, error) {
	if len(args) < 1 || args[0] < 1 || args[0] > math.MaxInt32 {
		return nil, fmt.Errorf("partition: %w, it takes a number above 0 and wildcards", errArguments)
	}
	for _, n := range args[1:] {
		if n < 1 || n > len(t.wild) {
			return nil, fmt.Errorf("partition: there is no wildcard %d", n)
		}
	}
	return func(tokens []string) string {
		h := fnv.New32a()
		for _, n := range args[1:] {
			h.Write([]byte(tokens[t.wild[n-1]]))
		}
		if len(args) == 1 {
			h.Write([]byte(strings.Join(tokens, ".")))
		}
		return strconv.Itoa(int(h.Sum32() % uint32(args[0])))
	}, nil
}

// tokenFuncs holds the functions that take a wildcard and a length, by lowercase name.
var tokenFuncs = map[string]func(token string, n int) string{
	"splitfromleft":  func(token string, n int) string { return cutAt(token, n) },
	"splitfromright": func(token string, n int) string { return cutAt(token, len(token)-n) },
	"slicefromleft": func(token string, n int) string {
		return sliced(token, n, 0)
	},
	"slicefromright": func(token string, n int) string {
		if n == 0 {
			return token
		}
		return sliced(token, n, len(token)%n)
	},
	"left":  func(token string, n int) string { return token[:min(n, len(token))] },
	"right": func(token string, n int) string { return token[len(token)-min(n, len(token)):] },
}

func cutAt(token string, n int) string {
	if n <= 0 || n >= len(token) {
		return token
	}
	return token[:n] + "." + token[n:]
}

// sliced splits a token into parts of n characters, after an initial part of length first.
func sliced(token string, n, first int) string {
	if n <= 0 || n >= len(token) {
		return token
	}
	var parts []string
	if first > 0 {
		parts = append(parts, token[:first])
	}
	for i := first; i < len(token); i += n {
		parts = append(parts, token[i:min(i+n, len(token))])
	}
	return strings.Join(parts, ".")
}

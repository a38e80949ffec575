package precheck

import (
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nkeys"

	"shoal/node/config"
)

// variable is a reference in a configuration file to a variable that this process does not have.
type variable struct {
	name, value string
	at          config.Position // file and line
	guessed     bool
}

const unsetVariables = "Values of variables that are not set here"

// variableName matches conventional names. Other names may be unquoted passwords that begin with a dollar sign.
var variableName = regexp.MustCompile(`^([A-Z]+|[A-Z][A-Z0-9]*(_[A-Z0-9]+)+)$`)

// addUnset records a variable whose value is unknown.
func (r *report) addUnset(name, place string) {
	shown := "one in " + place
	if variableName.MatchString(name) {
		shown = "$" + name
	}
	r.add(unchecked, unsetVariables, shown)
}

// findVariables parses the copies until all of their variables have values.
func (t *trial) findVariables() error {
	for {
		settings, keys, err := config.Inspect(t.main)
		var undefined *config.UndefinedError
		if !errors.As(err, &undefined) || t.files[undefined.Err.File] == nil ||
			slices.ContainsFunc(t.variables, func(v *variable) bool { return v.name == undefined.Name && v.at == undefined.Err.Position }) {
			t.settings = settings
			return t.checkInput(keys, err)
		}
		v := &variable{name: undefined.Name, at: undefined.Err.Position}
		t.variables = append(t.variables, v)
		if v.value = strings.TrimSpace(t.env[v.name]); v.value == "" || isStandIn(v.value) || strings.Contains(v.value, "\n") {
			v.value, v.guessed = t.guesses(v)[0], true
			t.report.addUnset(v.name, t.place(v.at))
		}
		if err := t.write(v.at.File); err != nil {
			return err
		}
	}
}

// substitute returns the text of a copy.
func (t *trial) substitute(path string) string {
	lines := strings.Split(t.files[path].text, "\n")
	for _, v := range t.variables {
		if i := v.at.Line - 1; v.at.File == path && i >= 0 && i < len(lines) {
			lines[i] = reference.ReplaceAllStringFunc(lines[i], func(found string) string {
				if found[1:] == v.name {
					return v.value
				}
				return found
			})
		}
	}
	return strings.Join(lines, "\n")
}

// reference matches a variable in a configuration file.
var reference = regexp.MustCompile(`\$[^\s,;\]}']+`)

// guesses returns a value of each type that a setting can have. They differ from those for other names, because
// users and ports must be unique.
func (t *trial) guesses(v *variable) []string {
	n := slices.IndexFunc(t.variables, func(other *variable) bool { return other.name == v.name })
	number := strconv.Itoa(40000 + n)
	key, _ := nkeys.Encode(nkeys.PrefixByteUser, []byte(strings.Repeat(number, 7)[:32])) // fails only for a wrong prefix
	return []string{
		`"unset` + number + `"`, number, "true", `"10s"`, "64MB", "1", `"0.0.0.0:` + number + `"`, `"1.2"`, `"` + string(key) + `"`,
		`["nats://unset:` + number + `"]`, `{user: unset` + number + `, password: unset}`, `[{user: unset` + number + `, password: unset}]`,
		`{publish: ">"}`, "{}",
	}
}

// runWithGuesses runs the parser, and gives each unset variable the type of value that causes the fewest errors.
// Errors that remain do not depend on the variables.
func (t *trial) runWithGuesses() (result, error) {
	best := t.run()
	// The first rounds try only the variables that an error points to. The last one tries all.
	for i, v := range slices.Concat(t.variables, t.variables, t.variables) {
		if !v.guessed || best.err == nil || i < 2*len(t.variables) && !best.pointsTo(v) {
			continue
		}
		kept := v.value
		for _, guess := range t.guesses(v) {
			v.value = guess
			if err := t.write(v.at.File); err != nil {
				return result{}, err
			}
			if r := t.run(); r.badness(guess) < best.badness(kept) {
				if best, kept = r, guess; !best.pointsTo(v) {
					break
				}
			}
		}
		v.value = kept
		if err := t.write(v.at.File); err != nil {
			return result{}, err
		}
	}
	return t.run(), nil
}

// pointsTo reports whether an error is in the line of v, or quotes its value.
func (r result) pointsTo(v *variable) bool {
	return r.mentions(v.at.String()+":") || r.mentions(v.value)
}

func (r result) mentions(text string) bool {
	return r.err != nil && strings.Contains(r.err.Error(), text)
}

// badness orders the results for a guess by how far the parser got. After the files, it stops at the first error.
func (r result) badness(guess string) int {
	var inFiles config.Errors
	var syntax *config.Error
	switch {
	case r.err == nil:
		return 0
	case errors.As(r.err, &inFiles):
		return 2 + len(inFiles)
	case errors.As(r.err, &syntax):
		return math.MaxInt
	case r.mentions(guess):
		return 2
	}
	return 1
}

// hasGuess reports whether a line has a guessed value.
func (t *trial) hasGuess(at config.Position) bool {
	at.Column = 0
	return slices.ContainsFunc(t.variables, func(v *variable) bool { return v.guessed && v.at == at })
}

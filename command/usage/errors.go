package usage

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/node/config/errtext"
)

// Patterns for the errors of packages flag and cli, which have no error types.
var (
	unknownFlag  = regexp.MustCompile(`^flag provided but not defined: -(.*)$`)
	missingValue = regexp.MustCompile(`^flag needs an argument: -(.*)$`)
	wrongValue   = regexp.MustCompile(`(?s)^invalid (boolean )?value (".*") for (?:flag )?-([^:]+): (.*)$`)
	badSyntax    = regexp.MustCompile(`^bad flag syntax: (.*)$`)
	twoForms     = regexp.MustCompile(`^Cannot use two forms of the same flag: (\S+) (\S+)$`)
)

// usageError rewrites a flag parsing error as "flag: problem, advice".
func usageError(c *cli.Context, err error, isCommand bool) error {
	text := err.Error()
	if m := unknownFlag.FindStringSubmatch(text); m != nil {
		hint := "see " + c.Command.HelpName + " --help"
		switch name := nearestFlag(c.Command.Flags, m[1]); {
		case isCommand && len(c.Command.Subcommands) > 0:
			hint = "the flags come after the action"
		case m[1] == allHelp:
			hint = "did you mean shoal help " + allHelp + "?"
		case name != "":
			hint = "did you mean " + Dashed(name) + "?"
		case isCommand:
			hint += "; write -- before an argument that begins with a dash"
		}
		return errors.New(Dashed(m[1]) + ": unknown flag, " + hint)
	}
	if m := missingValue.FindStringSubmatch(text); m != nil {
		return errors.New(Dashed(m[1]) + ": needs a value")
	}
	if m := wrongValue.FindStringSubmatch(text); m != nil {
		value, name, reason := m[2], m[3], m[4]
		switch {
		case name == "help" || name == "h":
			reason = "did you mean shoal help " + allHelp + "?"
		case m[1] != "":
			reason = value + " is neither true nor false"
		case strings.HasPrefix(reason, "parse error"):
			reason = value + " is not a valid value"
		}
		return errors.New(Dashed(name) + ": " + reason)
	}
	if m := badSyntax.FindStringSubmatch(text); m != nil {
		return errors.New(m[1] + ": is not a flag, see " + c.Command.HelpName + " --help")
	}
	if m := twoForms.FindStringSubmatch(text); m != nil {
		return errors.New(Dashed(m[1]) + ": is given twice, also as " + Dashed(m[2]))
	}
	return err
}

// flagSynonyms maps names from configuration files and other programs to shoal's flags, for suggestions.
var flagSynonyms = map[string]string{
	"password": "pass", "username": "user", "token": "auth", "host": "addr", "listen": "addr",
	"http": "http_port", "monitor": "http_port", "log_file": "log", "pid_file": "pid",
}

// nearestFlag returns the flag name most similar to typed, or "". It suggests nothing for short input,
// because all short names are similar.
func nearestFlag(flags []cli.Flag, typed string) string {
	if len(typed) < 3 {
		return ""
	}
	var names []string
	for _, flag := range flags {
		names = append(names, flag.Names()...)
	}
	for _, other := range slices.Sorted(maps.Keys(flagSynonyms)) {
		if slices.Contains(names, flagSynonyms[other]) {
			names = append(names, other)
		}
	}
	near := errtext.Nearest(typed, names)
	return cmp.Or(flagSynonyms[near], near)
}

// UnknownCommand returns the error for an unknown command, with a suggestion.
func UnknownCommand(app *cli.App, typed string) error {
	hint := "see shoal --help"
	switch {
	case strings.Contains(typed, "@"):
		typed = errtext.RedactURL(typed) // may be a stray URL of --routes, with a password
	case slices.Contains([]string{"server", "serve", "start", "run"}, typed):
		hint = "shoal alone starts a server, as in shoal -p 4222"
	case typed == "stop":
		hint = "shoal --signal quit stops a server"
	default:
		if name := nearestCommand(app.Commands, typed); name != "" {
			hint = "did you mean " + name + "?"
		}
	}
	return fmt.Errorf("%s: unknown command, %s", typed, hint)
}

// unknownAction returns the error for an action that command does not have.
func unknownAction(command *cli.Command, typed string) error {
	if name := nearestCommand(command.Subcommands, typed); name != "" {
		return fmt.Errorf("%s: unknown action, did you mean %s?", typed, name)
	}
	if strings.Contains(typed, "@") {
		typed = errtext.RedactURL(typed)
	}
	return fmt.Errorf("%s: unknown action, see shoal help %s", typed, command.Name)
}

// nearestCommand returns the command name most similar to typed, or "". It also matches the longer or shorter
// names of other tools, such as publish and req.
func nearestCommand(commands []*cli.Command, typed string) string {
	var names []string
	for _, c := range commands {
		if len(typed) > 2 && (strings.HasPrefix(c.Name, typed) || strings.HasPrefix(typed, c.Name)) {
			return c.Name
		}
		names = append(names, c.Name)
	}
	return errtext.Nearest(typed, names)
}

// Dashed returns a flag name with one dash if it is short, and with two otherwise.
func Dashed(name string) string {
	if len(name) == 1 || slices.Contains([]string{"sl", "ms", "js", "sd"}, name) || name == strings.ToUpper(name) {
		return "-" + name
	}
	return "--" + name
}

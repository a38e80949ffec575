package command

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/node/config"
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
			hint = "did you mean " + dashed(name) + "?"
		case isCommand:
			hint += "; write -- before an argument that begins with a dash"
		}
		return errors.New(dashed(m[1]) + ": unknown flag, " + hint)
	}
	if m := missingValue.FindStringSubmatch(text); m != nil {
		return errors.New(dashed(m[1]) + ": needs a value")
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
		return errors.New(dashed(name) + ": " + reason)
	}
	if m := badSyntax.FindStringSubmatch(text); m != nil {
		return errors.New(m[1] + ": is not a flag, see " + c.Command.HelpName + " --help")
	}
	if m := twoForms.FindStringSubmatch(text); m != nil {
		return errors.New(dashed(m[1]) + ": is given twice, also as " + dashed(m[2]))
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
	near := config.Nearest(typed, names)
	return cmp.Or(flagSynonyms[near], near)
}

// unknownCommand returns the error for an unknown command, with a suggestion.
func unknownCommand(app *cli.App, typed string) error {
	hint := "see shoal --help"
	switch {
	case strings.Contains(typed, "@"):
		typed = config.RedactURL(typed) // may be a stray URL of --routes, with a password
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
		typed = config.RedactURL(typed)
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
	return config.Nearest(typed, names)
}

// dashed returns a flag name with one dash if it is short, and with two otherwise.
func dashed(name string) string {
	if len(name) == 1 || slices.Contains([]string{"sl", "ms", "js", "sd"}, name) || name == strings.ToUpper(name) {
		return "-" + name
	}
	return "--" + name
}

// flagsFirst moves the flags of a command in front of its arguments, so that both orders work:
// `shoal sub --count 1 orders` and `shoal sub orders --count 1`. What follows "--" is not a flag.
func flagsFirst(app *cli.App, args []string) []string {
	if len(args) < 3 {
		return args
	}
	command := app.Command(args[1])
	if command == nil {
		return args
	}
	var flags, others []string
	names, rest := args[:2:2], args[2:]
	if len(command.Subcommands) > 0 {
		if isHelpFlag(args[2]) {
			return names // package cli would use its own template
		}
		if command = command.Command(args[2]); command == nil {
			return args[:3]
		}
		names, rest = args[:3:3], args[3:]
	}
	for len(rest) > 0 {
		arg := rest[0]
		rest = rest[1:]
		switch {
		case arg == "--":
			others = append(others, rest...)
			rest = nil
		case isHelpFlag(arg):
			return append([]string{names[0], "help"}, names[1:]...) // package cli would take an argument for a topic
		case len(arg) < 2 || arg[0] != '-':
			others = append(others, arg)
		default:
			flags = append(flags, arg)
			if !takesValue(command, arg) {
				break
			}
			if len(rest) == 0 {
				// The flag lacks its value. Append nothing, because it would be parsed as the value.
				return append(names, flags...)
			}
			flags = append(flags, rest[0])
			rest = rest[1:]
		}
	}
	ordered := append(names, flags...)
	ordered = append(ordered, "--")
	return append(ordered, others...)
}

func isHelpFlag(arg string) bool { return arg == "-h" || arg == "-help" || arg == "--help" }

// takesValue reports whether the argument after arg, a flag of command, is the flag's value.
func takesValue(command *cli.Command, arg string) bool {
	name := strings.TrimPrefix(strings.TrimPrefix(arg, "-"), "-")
	for _, flag := range command.Flags {
		for _, known := range flag.Names() {
			if known == name {
				_, isBool := flag.(*cli.BoolFlag)
				return !isBool
			}
		}
	}
	return false
}

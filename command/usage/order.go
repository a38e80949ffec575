package usage

import (
	"strings"

	"github.com/urfave/cli/v2"
)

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

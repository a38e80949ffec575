package usage

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/node/config/errtext"
)

// The help pages are laid out here, because the templates of package cli know neither the terminal width nor the order of
// the flags. The resulting plain text is passed to cli as a template.

// helpColumn is the column where descriptions begin.
const helpColumn = 31

// allHelp is the argument of help or --help that lists all server flags.
const allHelp = "all"

// notation explains how the help pages and the manual write flags.
const notation = "Defaults are in parentheses. Flags work with one dash or two. A SIZE is in bytes or has a unit, as in 64MB; " +
	"a TIME is like 500ms, 10s or 2m."

// helpCommand is `shoal help`.
func helpCommand(std console.Streams) *cli.Command {
	return &cli.Command{
		Name:      "help",
		Usage:     "show help for a command, or all server flags",
		ArgsUsage: "[COMMAND|" + allHelp + "]",
		Flags:     []cli.Flag{&cli.BoolFlag{Name: "man", Usage: "print the manual page, which has all commands and flags, for man -l -"}},
		Action: func(c *cli.Context) error {
			if c.Bool("man") {
				_, err := io.WriteString(std.Out, manual(c.App))
				return err
			}
			if command := c.App.Command(c.Args().First()); c.NArg() == 2 && command != nil && len(command.Subcommands) > 0 {
				action := command.Command(c.Args().Get(1))
				if action == nil {
					return unknownAction(command, c.Args().Get(1))
				}
				_, err := io.WriteString(std.Out, action.CustomHelpTemplate)
				return err
			}
			if c.NArg() > 1 {
				return cmdline.ExactArgs(c, 1)
			}
			text := c.App.CustomAppHelpTemplate
			if name := c.Args().First(); name != "" && name != allHelp {
				command := c.App.Command(name)
				switch {
				case command == nil && errtext.Nearest(name, []string{allHelp}) != "":
					return fmt.Errorf("%s: unknown command, did you mean shoal help %s?", name, allHelp)
				case command == nil:
					return UnknownCommand(c.App, name)
				}
				text = command.CustomHelpTemplate
			}
			_, err := io.WriteString(std.Out, text)
			return err
		},
	}
}

// explainActions runs in place of a command with actions if none of them is named.
func explainActions(c *cli.Context) error {
	if c.Args().Present() && c.Args().First() != "help" {
		return unknownAction(c.Command, c.Args().First())
	}
	_, err := io.WriteString(c.App.Writer, c.Command.CustomHelpTemplate)
	return err
}

// versionCommand is `shoal version`.
func versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "show the version, as --version does",
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			cli.ShowVersion(c)
			return nil
		},
	}
}

// serverHelp returns the text of `shoal --help`, with all flags or only the common ones.
func serverHelp(app *cli.App, commonFlags []string, all bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "shoal %s, %s\n", app.Version, app.Usage)
	b.WriteString("\nUsage:\n")
	hasServer := len(app.Flags) > 0
	if hasServer {
		entry(&b, "shoal [FLAGS]", "run a server")
	}
	entry(&b, "shoal COMMAND [FLAGS] ARGUMENTS", "talk to a running server")
	b.WriteString("\nCommands (shoal help COMMAND shows details):\n")
	for _, c := range app.Commands {
		entry(&b, strings.TrimSpace(c.Name+" "+c.ArgsUsage), c.Usage)
	}
	if all {
		helpFlags(&b, app.Flags)
		b.WriteString("\nOther:\n")
		entry(&b, "-h, --help", "show commands and common flags; --help "+allHelp+" shows this page")
		entry(&b, "-v, --version", "show the version")
	} else if hasServer {
		b.WriteString("\nCommon server flags (shoal help " + allHelp + " lists every flag):\n")
		for _, flag := range visibleFlags(app.Flags) {
			if slices.Contains(commonFlags, flag.Names()[0]) {
				flagEntry(&b, flag)
			}
		}
	}
	b.WriteString("\n")
	console.Paragraph(&b, "", 0, notation)
	return b.String()
}

// commandHelp returns the text of `shoal COMMAND --help`. Each line of the description becomes a paragraph.
func commandHelp(c *cli.Command, fullName string) string {
	var b strings.Builder
	usage := fullName
	if c.ArgsUsage != "" {
		usage += " " + c.ArgsUsage
	}
	if len(c.Flags) > 0 {
		usage += " [FLAGS]"
	}
	fmt.Fprintf(&b, "%s: %s\n\nUsage:\n  %s\n", fullName, c.Usage, usage)
	for text := range strings.Lines(c.Description) {
		b.WriteString("\n")
		console.Paragraph(&b, "", 0, text)
	}
	if len(c.Subcommands) > 0 {
		fmt.Fprintf(&b, "\nActions (shoal help %s ACTION shows details):\n", c.Name)
	}
	for _, action := range c.Subcommands {
		entry(&b, strings.TrimSpace(action.Name+" "+action.ArgsUsage), action.Usage)
	}
	helpFlags(&b, c.Flags)
	return b.String()
}

// helpFlags writes the flags under the headings of their categories.
func helpFlags(b *strings.Builder, flags []cli.Flag) {
	category := ""
	for _, f := range visibleFlags(flags) {
		if next := cmp.Or(f.GetCategory(), "Flags"); next != category {
			category = next
			fmt.Fprintf(b, "\n%s:\n", category)
		}
		flagEntry(b, f)
	}
}

// flagEntry writes the help entry of a flag.
func flagEntry(b *strings.Builder, f documentedFlag) {
	name, text := describeFlag(f)
	entry(b, name, text)
}

// visibleFlags returns the flags that the help describes one by one.
func visibleFlags(flags []cli.Flag) (visible []documentedFlag) {
	for _, flag := range flags {
		if f, ok := flag.(documentedFlag); ok && f.IsVisible() && flag != cli.HelpFlag && flag != cli.VersionFlag {
			visible = append(visible, f)
		}
	}
	return visible
}

// describeFlag returns the names of a flag with its placeholder, and its usage with its default and variables.
func describeFlag(f documentedFlag) (name, usage string) {
	usage, placeholder := splitUsage(f.GetUsage())
	name = flagNames(f.Names())
	if f.TakesValue() {
		name += " " + placeholder
	}
	if text := f.GetDefaultText(); text != "" && text != "false" {
		usage += " (" + strings.Trim(text, `"`) + ")"
	}
	if env := f.GetEnvVars(); len(env) > 0 {
		usage += " [$" + strings.Join(env, ", $") + "]"
	}
	return name, usage
}

// splitUsage extracts the backquoted placeholder for the flag's value from usage. A placeholder that ends the
// text after a comma is removed from the text.
func splitUsage(usage string) (text, placeholder string) {
	before, rest, ok := strings.Cut(usage, "`")
	if !ok {
		return usage, "VALUE"
	}
	placeholder, after, _ := strings.Cut(rest, "`")
	if head, ok := strings.CutSuffix(before, ", "); ok && after == "" {
		return head, placeholder
	}
	return before + placeholder + after, placeholder
}

// flagNames lists the names of a flag, short ones first.
func flagNames(names []string) string {
	names = slices.Clone(names)
	slices.SortStableFunc(names, func(a, b string) int {
		return strings.Count(Dashed(a), "-") - strings.Count(Dashed(b), "-")
	})
	for i, name := range names {
		names[i] = Dashed(name)
	}
	return strings.Join(names, ", ")
}

// entry writes a name with its description beside it.
func entry(b *strings.Builder, name, text string) {
	name = "  " + name
	if len(name) > helpColumn-2 {
		b.WriteString(name + "\n")
		name = ""
	}
	console.Paragraph(b, name, helpColumn, text)
}

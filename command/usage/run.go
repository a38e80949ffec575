package usage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

// Run adds the help and the error handling to app, and executes the command line. The flags of app are those of the
// server. commonFlags names the ones that the short help lists.
func Run(app *cli.App, commonFlags, args []string, std console.Streams) error {
	if len(args) == 3 && isHelpFlag(args[1]) && !strings.HasPrefix(args[2], "-") {
		args = []string{args[0], "help", args[2]} // package cli accepts a command name after --help, but not "all"
	}
	app.Name, app.HelpName, app.Usage = "shoal", "shoal", "a message broker that speaks the NATS protocol"
	app.Reader, app.Writer, app.ErrWriter = std.In, std.Out, std.Err
	app.OnUsageError = usageError
	app.ExitErrHandler = func(*cli.Context, error) {} // by default, package cli prints the error and exits
	app.DisableSliceFlagSeparator = true              // a header may contain a comma
	app.HideHelpCommand = true
	app.Flags = cacheNames(app.Flags)
	app.Commands = append(app.Commands, completionCommand(std), helpCommand(std), versionCommand())
	app.CustomAppHelpTemplate = serverHelp(app, commonFlags, slices.Contains(args, allHelp))
	app.Flags = append(app.Flags, cli.HelpFlag) // package cli omits the flag when a help command exists
	for _, command := range app.Commands {
		command.Before = refuseServerFlags
		prepareCommand(command, "shoal "+command.Name)
	}
	return app.Run(flagsFirst(app, args))
}

// prepareCommand sets the help page and the error handling of a command and its actions.
func prepareCommand(command *cli.Command, fullName string) {
	command.HideHelpCommand = true // allow "help" as a subject
	command.OnUsageError = usageError
	command.CustomHelpTemplate = commandHelp(command, fullName)
	for _, action := range command.Subcommands {
		prepareCommand(action, fullName+" "+action.Name)
		command.Action = explainActions
	}
}

// refuseServerFlags keeps `shoal -p 4333 pub …` from ignoring the port silently.
func refuseServerFlags(c *cli.Context) error {
	server := c.Lineage()[1]
	// NumFlags ignores flags set by the environment, which applies to all commands. Such flags come last in
	// LocalFlagNames.
	if server.NumFlags() > 0 {
		return fmt.Errorf("%s: is a flag of the server; the flags of %q come after it", Dashed(server.LocalFlagNames()[0]), c.Command.HelpName)
	}
	return nil
}

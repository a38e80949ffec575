package command

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/admin"
	"shoal/command/client"
	"shoal/command/console"
	"shoal/command/secrets"
	"shoal/node"
	"shoal/node/config"
)

// Main runs the command line of this process and returns its exit status.
func Main() int {
	// Copy the arguments before anything refers to them, because secrets in the originals are overwritten.
	args := secrets.HideInArgs(os.Args)
	return run(args, console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
}

// run executes the command line and returns the exit status. It prints each error on one line, which suits
// both terminals and service logs. A configuration file can yield several errors.
func run(args []string, std console.Streams) int {
	if len(args) == 3 && isHelpFlag(args[1]) && !strings.HasPrefix(args[2], "-") {
		args = []string{args[0], "help", args[2]} // package cli accepts a command name after --help, but not "all"
	}
	app := newApp(args, std)
	if err := app.Run(flagsFirst(app, args)); err != nil {
		if config.HasInvitation(err.Error()) {
			err = config.ErrInvitation // keep the token out of the logs of scripts
		}
		var several config.Errors
		if !errors.As(err, &several) {
			fmt.Fprintf(std.Err, "shoal: %s\n", console.OneLine(err.Error()))
		}
		for _, one := range several {
			fmt.Fprintf(std.Err, "shoal: %s\n", console.OneLine(one.Error()))
		}
		return 1
	}
	return 0
}

func newApp(args []string, std console.Streams) *cli.App {
	settings := newSettings()
	app := &cli.App{
		Name:    "shoal",
		Usage:   "a message broker that speaks the NATS protocol",
		Version: node.Version,
		Flags:   cacheNames(settings.flags()),
		Commands: slices.Concat(
			client.Commands(std),
			admin.Commands(std),
			[]*cli.Command{passwdCommand(std), helpCommand(std), versionCommand()},
		),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return unknownCommand(c.App, c.Args().First())
			}
			if settings.signal != "" {
				return sendSignal(settings.signal)
			}
			if c.IsSet("config") && settings.configFile == "" {
				return errors.New("--config: is empty, leave it out to run without a file")
			}
			if c.IsSet("invite") && settings.invite == "" {
				return errors.New("--invite: is empty, leave it out to start a new cluster")
			}
			for _, name := range c.LocalFlagNames() {
				// A misplaced token would leak as a server name or a file name.
				if name != "invite" && config.HasInvitation(c.String(name)) {
					return fmt.Errorf("%s: %w", dashed(name), config.ErrInvitation)
				}
			}
			for _, secret := range []string{"user", "pass", "auth", "cluster_pass_file"} {
				// An unset variable in a script must not open the server to everybody.
				if c.IsSet(secret) && c.String(secret) == "" {
					return fmt.Errorf("--%s: is empty, leave it out to run without authentication", secret)
				}
			}
			return start(c.Context, settings, args[1:], std)
		},
		OnUsageError: usageError,
		// By default, package cli prints the error and exits. Leave that to the caller.
		ExitErrHandler: func(*cli.Context, error) {},
		// A header may contain a comma.
		DisableSliceFlagSeparator: true,
		HideHelpCommand:           true,
		Reader:                    std.In,
		Writer:                    std.Out,
		ErrWriter:                 std.Err,
	}
	app.CustomAppHelpTemplate = serverHelp(app, slices.Contains(args, allHelp))
	app.Flags = append(app.Flags, cli.HelpFlag) // package cli omits the flag when a help command exists
	for _, command := range app.Commands {
		command.Before = refuseServerFlags
		prepareCommand(command, "shoal "+command.Name)
	}
	return app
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
		return fmt.Errorf("%s: is a flag of the server; the flags of %q come after it", dashed(server.LocalFlagNames()[0]), c.Command.HelpName)
	}
	return nil
}

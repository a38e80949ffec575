package command

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"shoal/command/admin"
	"shoal/command/client"
	"shoal/command/console"
	"shoal/command/precheck"
	"shoal/command/secrets"
	"shoal/command/upgrade"
	"shoal/command/usage"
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
	if err := execute(args, std); err != nil {
		if status, ok := errors.AsType[upgrade.ExitStatus](err); ok {
			return int(status)
		}
		if errors.Is(err, precheck.ErrUnsupported) {
			return 2 // the report has the details
		}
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

// execute runs the command line. A process that an upgrade has started runs the command line of the old process.
func execute(args []string, std console.Streams) error {
	from, err := upgrade.Inherit(args)
	if err != nil {
		return err
	}
	if from != nil {
		args = append(args[:1:1], from.Args...)
	}
	if isNATSServer(args[0]) {
		var version bool
		if args, version = fromNATSServer(args); version {
			_, err := fmt.Fprintf(std.Out, "%s: v%s\n", natsServer, node.ProtocolVersion)
			return err
		}
	}
	if err = usage.Run(newApp(args, std, from), commonFlags, args, std); err != nil && from.Pending() {
		from.Refuse(err)
		return upgrade.ExitStatus(1) // the old process reports the error
	}
	return err
}

// commonFlags are the server flags that the short help lists.
var commonFlags = []string{"config", "addr", "port", "jetstream", "user", "pass", "tlscert", "tlskey", "join", "cluster_pass_file", "log", "debug", "http_port"}

func newApp(args []string, std console.Streams, from *upgrade.Predecessor) *cli.App {
	settings := newSettings()
	return &cli.App{
		Version: node.Version,
		Flags:   settings.flags(),
		Commands: slices.Concat(
			client.Commands(std),
			admin.Commands(std),
			[]*cli.Command{precheck.Command(std, serverParser{}), passwdCommand(std)},
		),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usage.UnknownCommand(c.App, c.Args().First())
			}
			if settings.signal != "" {
				return sendSignal(settings.signal)
			}
			if err := checkFlags(c); err != nil {
				return err
			}
			return start(c.Context, settings, args[1:], std, from)
		},
	}
}

// checkFlags refuses server flags that are empty or hold a misplaced invitation.
func checkFlags(c *cli.Context) error {
	if c.IsSet("config") && c.String("config") == "" {
		return errors.New("--config: is empty, leave it out to run without a file")
	}
	if c.IsSet("invite") && c.String("invite") == "" {
		return errors.New("--invite: is empty, leave it out to start a new cluster")
	}
	for _, name := range c.LocalFlagNames() {
		// A misplaced token would leak as a server name or a file name.
		if name != "invite" && config.HasInvitation(c.String(name)) {
			return fmt.Errorf("%s: %w", usage.Dashed(name), config.ErrInvitation)
		}
	}
	for _, secret := range []string{"user", "pass", "auth", "cluster_pass_file"} {
		// An unset variable in a script must not open the server to everybody.
		if c.IsSet(secret) && c.String(secret) == "" {
			return fmt.Errorf("--%s: is empty, leave it out to run without authentication", secret)
		}
	}
	return nil
}

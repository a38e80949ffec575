package command

import (
	"io"
	"log/slog"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
	"shoal/command/usage"
	"shoal/node"
	"shoal/node/config"
)

// serverParser lends the server's handling of flags and files to `shoal migrate --check`.
type serverParser struct{}

func (serverParser) ParseFlags(args []string) (file string, rest []string, err error) {
	args, _ = fromNATSServer(append([]string{natsServer}, args...))
	std := console.Streams{Out: io.Discard, Err: io.Discard}
	app := newApp(args, std, nil)
	app.Commands = nil
	app.Action = func(c *cli.Context) error {
		file, rest = c.String("config"), c.Args().Slice()
		return checkFlags(c)
	}
	err = usage.Run(app, nil, args, std)
	return file, rest, err
}

func (serverParser) Validate(file string, args []string, adapt func(*config.Settings)) ([]config.Warning, error) {
	s, warnings, err := readSettings(file, true, args)
	if err != nil {
		return warnings, err
	}
	s.test = true
	adapt(s.Settings)
	if err := s.prepare(slog.New(slog.DiscardHandler)); err != nil {
		return warnings, err
	}
	if _, err := node.New(s.Node); err != nil {
		return warnings, s.withSource(err)
	}
	return warnings, nil
}

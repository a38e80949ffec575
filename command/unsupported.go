package command

import (
	"errors"
	"flag"
	"slices"

	"github.com/urfave/cli/v2"

	"shoal/node/config"
)

// noJetStream is the error text for JetStream flags.
const noJetStream = "shoal has no JetStream yet"

// unsupportedNames lists the names and aliases of unsupportedFlags.
var unsupportedNames = []string{"jetstream", "js", "store_dir", "sd"}

// unsupportedFlags returns hidden flags for nats-server features that shoal lacks, so that using one gives a
// clear error.
func unsupportedFlags() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "jetstream", Aliases: []string{"js"}, Hidden: true},
		&cli.StringFlag{Name: "store_dir", Aliases: []string{"sd"}, Hidden: true},
	}
}

// checkUnsupported returns an error if an unsupported flag is set. With ignore, it returns warnings instead.
func checkUnsupported(set *flag.FlagSet, ignore bool) (warnings []config.Warning, err error) {
	set.Visit(func(f *flag.Flag) {
		switch value := f.Value.String(); {
		case !slices.Contains(unsupportedNames, f.Name):
		case value == "false":
		case ignore:
			warnings = append(warnings, config.Warning{Position: config.Position{File: dashed(f.Name)}, Text: noJetStream + ": ignored"})
		case err == nil:
			err = errors.New(dashed(f.Name) + ": " + noJetStream + "; remove it, or start with --ignore_unsupported")
		}
	})
	return warnings, err
}

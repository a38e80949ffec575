package command

import (
	"flag"

	"github.com/urfave/cli/v2"
)

// streamFlags returns the server's flags for streams.
func (s *settings) streamFlags() []cli.Flag {
	o := &s.Node.JetStream
	return []cli.Flag{
		&cli.BoolFlag{Category: categoryServer, Name: "jetstream", Aliases: []string{"js"},
			Usage: "store streams, key-value buckets and objects", Value: o.Enabled, Destination: &o.Enabled},
		&cli.StringFlag{Category: categoryServer, Name: "store_dir", Aliases: []string{"sd"},
			Usage: "store streams in `DIR`; implies --jetstream", DefaultText: "~/.local/state/shoal, or /var/lib/shoal for a service",
			Value: o.StoreDir, Destination: &o.StoreDir},
	}
}

// applyStreamFlags enables streams if --store_dir is given, unless a flag or the file disables them.
func (s *settings) applyStreamFlags(set *flag.FlagSet) {
	given := make(map[string]bool)
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if _, inFile := s.Position("jetstream"); (given["store_dir"] || given["sd"]) && !given["jetstream"] && !given["js"] && !inFile {
		s.Node.JetStream.Enabled = true
	}
}

package usage

import "github.com/urfave/cli/v2"

// documentedFlag is a flag that the help can describe.
type documentedFlag interface {
	cli.DocGenerationFlag
	cli.CategorizableFlag
	cli.VisibleFlag
}

// namedFlag is a flag whose names are computed once.
type namedFlag struct {
	documentedFlag
	names []string
}

func (f *namedFlag) Names() []string { return f.names }

// cacheNames wraps the flags in place and returns them. Package cli asks each flag for its names once per other
// flag, and runs a regular expression every time. Without the cache, that is a fifth of a server's start-up time.
//
// The wrapper hides the fields Action and Required, which the server's flags do not use.
func cacheNames(flags []cli.Flag) []cli.Flag {
	for i, flag := range flags {
		if f, ok := flag.(documentedFlag); ok {
			flags[i] = &namedFlag{f, f.Names()}
		}
	}
	return flags
}

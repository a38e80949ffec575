// Package usage explains the command line from its definitions: in help pages, errors, shell completions and the
// manual page.
//
//	err := usage.Run(&cli.App{Flags: flags, Commands: commands, Action: serve}, commonFlags, os.Args, std)
//
// Start with run.go.
package usage

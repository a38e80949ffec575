// Package cmdline validates flag values and arguments, with errors that tell the user what to type instead.
//
//	&cli.GenericFlag{Name: "count", Value: cmdline.Int(&count, 1, 1000)}
//	&cli.GenericFlag{Name: "timeout", Value: cmdline.Duration(&timeout)}
//	err := cmdline.ExactArgs(c, 1)
//
// Start with values.go.
package cmdline

// Command shoal has only the client commands on Windows; see `shoal --help`.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"shoal/command/client"
	"shoal/command/console"
	"shoal/command/usage"
)

// version is set by the linker, like node.Version on the other systems.
var version = "unreleased"

func main() {
	std := console.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}
	app := &cli.App{
		Version:  version,
		Commands: client.Commands(std),
		Action: func(*cli.Context) error {
			return errors.New("on Windows there are only the client commands of shoal --help; run the server in WSL or in a container")
		},
	}
	if err := usage.Run(app, nil, os.Args, std); err != nil {
		fmt.Fprintf(std.Err, "shoal: %s\n", console.OneLine(err.Error()))
		os.Exit(1)
	}
}

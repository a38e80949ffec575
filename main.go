//go:build !windows

// Command shoal is a message broker that speaks the NATS protocol; see `shoal --help`.
package main

import (
	"os"
	_ "time/tzdata" // message schedules name time zones, and a container has no files for them

	"shoal/command"
)

func main() { os.Exit(command.Main()) }

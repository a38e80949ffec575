// Package command is the shoal executable: it parses the command line, and runs either the server or a subcommand.
//
//	os.Exit(command.Main())
//
// Start with command.go, which dispatches the command line. settings.go defines the server's flags, serve.go starts and
// stops the server, and daemon.go holds its main loop.
//
// Most subcommands live in [shoal/command/client] and [shoal/command/admin]. A new group of subcommands gets a package with
// a Commands function, and a line in newApp.
package command

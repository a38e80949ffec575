// Package precheck tells whether shoal can replace an installation of nats-server. It is `shoal migrate --check`.
//
// [Command] returns the command. A configuration file, a compose file (compose.go) and Helm values (helm.go) all
// become command lines with files, which server.go passes to the server's own [Parser]. So the package has no list
// of supported settings. A running cluster is asked for what it uses (cluster.go). Start with command.go.
package precheck

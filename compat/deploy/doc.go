// Package deploy tests the files in the repository's deploy directory. They must be valid, agree
// with each other and with the server, and start a working server. The package also runs the
// commands of the documented runbooks.
//
//	cd compat
//	go test ./deploy
//
// Start reading at systemd_test.go, and then machine_test.go for the simulated machines.
package deploy

// Upgrade lets two builds of shoal take over from each other, and checks from outside that nobody notices.
// scripts/upgrades runs it, and its test is a short version.
//
// Three things watch each upgrade: numbered messages that flow all the time (traffic.go), operations that begin before
// it and end after it (probes.go), and the monitoring pages of the server and its peers (snapshot.go).
//
// Start with main.go, which lists the rows of the report, then trial.go.
package main

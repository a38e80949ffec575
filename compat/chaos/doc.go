// Chaos injects faults into shoal and nats-server clusters, and prints their detection times,
// recovery times and message losses.
//
//	scripts/chaos [--streams] [--quick] [--only REGEXP] [--runs N]
//
// Each node runs in a network namespace on one of two bridges, which a single link connects. Each
// run uses a new cluster, and the servers take turns. --list describes the scenarios, and
// docs/chaos.md explains the measurements.
//
// With --streams, the scenarios of package streamchaos run instead.
//
// The exit status is 0 if all runs succeeded, 1 if any failed and 2 for a usage error.
//
// Start reading at scenarios.go.
package main

// Package simulation has only tests. They run whole clusters in simulated time, on disks and links in memory.
//
//	go test ./streams/cluster/simulation -run Simulation -histories 500
//	go test ./streams/cluster/simulation -run Simulation -first 17 -histories 1 -count 20
//
// A seed selects the faults. The order of goroutines and raft's timeouts still vary, so a failure may need several runs
// of its seed.
//
// Start reading at simulation_test.go.
//
// TestScale runs only with -nodes. It prints the figures of docs/streams-scale.md.
package simulation

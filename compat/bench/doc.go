// Bench measures shoal and nats-server side by side on one machine and prints the ratios.
//
//	scripts/bench [--streams] [--quick] [--only REGEXP] [--pairs N] [--json] [--shoal BIN] [--nats BIN]
//
// Both servers run with default settings on free loopback ports. A small C program in the loadgen
// directory generates the load over raw TCP. After one warm-up pair of runs, the servers alternate
// in the order A B, B A, A B. Each pair gives one shoal/nats-server ratio, and the table shows the
// median and quartiles of these ratios.
//
// Every row also runs in a mode that checks each message. No ratio is printed if a server loses,
// duplicates, reorders or corrupts messages.
//
// Cluster rows start a full mesh of each server and add up the CPU time and memory of all nodes.
// The load generator publishes to the first node and subscribes on the others. It starts measuring
// when probes on the benchmark subject reach all subscribers. announceOnce describes the row that
// measures the propagation of subscriptions.
//
// With --streams the rows of streamrows.go run instead, each time on new servers with empty stores.
// Package streamload generates their load.
//
// The exit status is 0 if all floors are met, 1 if the benchmark could not run, 2 for a usage
// error, 3 if a floor was missed and 4 for a delivery fault.
//
// Start reading at scenario.go, which lists the rows, and then measure.go.
package main

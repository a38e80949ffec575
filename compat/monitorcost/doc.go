// Monitorcost measures how much monitoring slows down a shoal node.
//
//	scripts/monitorcost [--clients N] [--pairs N] [--duration D] [--pages PATHS]
//
// While 10,000 idle clients are connected, one publisher sends to one subscriber at full speed. Each
// pair of runs has one run without monitoring and one that fetches /connz and /metrics every second.
// The order alternates, so that other load on the machine affects both equally. The output shows
// the median and quartiles of the throughput ratio, and the response times.
//
// All code is in main.go.
package main

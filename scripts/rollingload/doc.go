// Rollingload generates the client traffic while scripts/rolling-upgrade replaces the nodes of a
// cluster.
//
//	rollingload --servers URL,URL,... [--rate N] [--requests N] [--readers N] [--stream_rate N] [--max_pause TIME]
//		[--in_place] [--summary FILE]
//
// It runs nats.go subscribers, responders, a publisher and a requester on every node, and prints
// "ready" when traffic flows. Each line of standard input then starts a step with that title. At the
// end of the input, it reports received, lost and duplicated messages, the longest gaps and failed
// requests. The exit status is 1 if there are duplicates, or losses that no reconnect explains.
//
// With --stream_rate it also publishes to replicated streams, and reads them at the end. They may lose and
// duplicate nothing.
//
// Start reading at load.go.
package main

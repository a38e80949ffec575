// Package mesh connects a server to the other servers of its cluster: it finds, dials, authenticates and monitors them.
//
//	m, err := mesh.New(broker, host, options)
//	err = m.Handle("RAFT", func(nc net.Conn, peerID string) { … })
//	err = m.Listen(ctx)
//	err = m.Start(ctx) // returns when the interest of the peers has arrived
//
//	err = m.Request(ctx, serverID, "status", nil, &status) // one request over the route
//	nc, err := m.Dial(ctx, serverID, "RAFT")               // a separate connection
//
//	cancel() // ends ctx
//	m.Withdraw(true)
//	m.Close(closeClients)
//
// Start reading at mesh.go, then route.go and handshake.go.
//
// # Routes
//
// A route is a connection to a peer, which is a shoal node or a nats-server. Package pubsub handles its messages and
// interest, and this package handles everything else. Two servers have one route, or a pool over which they spread
// their accounts (pool.go). If both dial at once, only one of them decides which connection stays (handshake.go).
// Shoal nodes prove the cluster password without sending it (challenge.go). An upgrade moves the routes to the mesh of
// the new process (handover.go).
//
// # Finding peers
//
// Addresses come from the configuration, from announcements by peers (announce.go) and from gossip (members.go). Each
// address is a small state machine (targets.go). The dialer compares the wanted routes with the existing ones, and
// retries with backoff (dialer.go).
//
// # Monitoring peers
//
// Suspicion by gossip only triggers a probe, and the traffic on the route decides (probe.go). The mesh reports peers
// that fail or return (peerlog.go), live members without a route (missing.go), and settings that differ (drift.go).
//
// # Requests and streams
//
// Shoal nodes send short JSON requests over their routes (requests.go). For bulk data they open streams: further
// connections to the cluster port, which are told apart by their first word (streams.go). Gossip is one such stream.
//
// All listening and dialing goes through a [Network], so a whole cluster can run in memory (network_test.go).
package mesh

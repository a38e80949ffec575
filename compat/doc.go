// Package compat tests that shoal responds to clients exactly as nats-server does. The tests run a
// real nats-server beside shoal and compare the two.
//
//	cd compat
//	go test -run TestScripts .
//	go test -run TestMesh -kinds=nns .
//
// Start reading at scripts_test.go. The main groups of tests are:
//
//   - TestScripts plays the conversations in testdata/scripts: whole, byte by byte and split at
//     random. Package script describes the format. With -update, the test records the responses of
//     nats-server in the files; review them like any other change.
//   - TestRouteScripts plays testdata/routes, where the test also acts as the server's peers.
//   - TestAuthScripts plays testdata/auth, which covers users, permissions and accounts. Both
//     servers get the same config file.
//   - TestScriptsOverWebSocket plays testdata/scripts over WebSocket.
//   - TestRandom… play generated conversations. -conversations sets their number, and -seed
//     repeats one.
//   - TestMesh… run mixed clusters. -kinds selects one mix: nns is two nats-servers and one shoal.
//   - TestUpgradePage and TestSeedServersPage run the commands from a page of the nats-server
//     documentation.
//   - TestClients, TestMany… and TestServer… use nats.go. TestC uses the C library. TestNode… use
//     the Node.js libraries, also over WebSocket, and TestBrowser… use them in Chromium.
//   - TestNatsTool… run the nats CLI. The command natsgo runs the JetStream tests of nats.go.
//   - TestBilling… run the Go, JavaScript and C programs from docs/clients.md on a cluster.
//   - TestChaos…, in internal/chaos, inject faults into virtual networks. They need root.
//   - TestReconnectStorm, TestSlowConsumers and TestGuessers put shoal under load.
//   - TestSecrets… check that no output contains a secret.
//
// Set SHOAL_BIN and NATS_SERVER_BIN to use prebuilt binaries. COMPAT_SELF=1 replaces shoal with
// nats-server, which checks the tests themselves.
package compat

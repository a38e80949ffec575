// Package rollout upgrades the servers of a cluster one by one, over routes.
//
// Every server runs a [Service]:
//
//	s := rollout.Serve(n, upgrader, log)
//	defer s.Close()
//
// [Run] is `shoal upgrade --all`. It runs in the command's process, because every server's process is replaced on
// the way. It talks to one server, the entry server, which passes each [Call] on to the others. [Server] upgrades a
// single server from within the cluster.
//
// A process that has handed over its routes cannot respond on them. So a call only starts an upgrade, and the caller
// polls for the result.
//
// Start with run.go. The servers' side begins in forward.go.
package rollout

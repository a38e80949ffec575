// Package link carries raft messages and calls between the nodes that store streams.
//
//	h := link.New(link.Options{Name: name, Dial: dial, Receive: engine.Receive})
//	h.Handle("info", info)
//	h.SetIdentity(node, cluster)
//	h.SetServers(ids)     // the servers to dial
//	h.Accept(nc, id)      // a connection that another server dialed
//	h.Send(to, envelope)
//	response, err := h.Call(ctx, to, "info", request)
//
// A link has four lanes, each with its own connection: votes and heartbeats, log entries, calls, and bulk calls.
// So small messages never wait behind large ones. Either side dials a lane that is missing. The owner of the hub
// authenticates and encrypts the connections.
//
// Only nodes of the same cluster exchange messages and calls, except for the methods of [Hub.HandleOpen].
//
// Start reading at hub.go. frame.go has the format on the wire.
package link

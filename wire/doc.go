// Package wire parses and encodes the NATS text protocol.
//
//	p := wire.Parser{Role: wire.FromClient}
//	n, err := p.Next(buf) // parses buf[:n] into p.Op; n is 0 if more input is needed
//	out = p.Op.Append(out)
//
// It covers both directions of client connections, and routes, which connect the servers of a cluster. It has
// no sockets, locks or broker logic. [Parser] works in place on the caller's buffer and does not allocate per
// operation. [ServerInfo] and [ConnectOptions] are the JSON arguments of INFO and CONNECT.
//
// The protocol is described at https://docs.nats.io/reference/reference-protocols/nats-protocol.
// Where that page and deployed servers disagree, this package follows the servers.
//
// Start reading at op.go, then parser.go.
package wire

// Powercut crashes shoal and nats-server under load, and compares what they acknowledged with what they still have.
//
//	scripts/powercut [--fault power|kill|full|hang] [--rounds N] [--load TIME] [--only REGEXP]
//
// Clients publish numbered messages, consume them, and write every response of the server into a ledger. After each
// fault an audit reads all streams and drains their consumers. docs/powercut.md describes the method.
//
// Start reading at faults.go.
package main

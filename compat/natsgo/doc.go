// Natsgo runs the JetStream, key-value and object store tests of nats.go, unchanged, against shoal.
//
//	scripts/natsgo
//	scripts/natsgo --run 'jetstream/TestKeyValue' --verbose
//	scripts/natsgo --nats-server
//
// These tests do not start servers. They request them over NATS from a tester service, which this
// program provides. Each test runs in its own process, so that many can wait at the same time. The tests
// that shoal cannot pass are listed in exceptions.txt, with the reasons.
//
// Start reading at main.go.
package main

package node

import (
	"crypto/ecdsa"
	"crypto/tls"
	"testing"

	"shoal/wire/wiretest"
)

// TestPanicInHandshake has a client end whose handshake of TLS panics, as a certificate of the node has no key.
func TestPanicInHandshake(t *testing.T) {
	n := startNode(t, Options{TLS: &TLSOptions{HandshakeFirst: true, Config: func() *tls.Config {
		return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{{}}, PrivateKey: (*ecdsa.PrivateKey)(nil)}}}
	}}})
	for i := range uint64(3) {
		if err := tls.Client(bare(t, n), &tls.Config{InsecureSkipVerify: true}).Handshake(); err == nil {
			t.Error("the handshake has succeeded")
		}
		wiretest.Eventually(t, "the panic is counted", func() bool { return n.Stats().PanickedClients == i+1 })
	}
	wiretest.Eventually(t, "nobody is left", func() bool { return n.clients.Stats().Connections == 0 })
}

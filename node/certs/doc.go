// Package certs loads certificate files and TLS settings into a configuration for crypto/tls.
//
//	source, err := certs.Load(certs.Files{CertFile: "server.pem", KeyFile: "server-key.pem"})
//	conn := tls.Server(tcpConn, source.Config())
//
// [LoadMutual] does the same for connections between nodes.
//
// Start with files.go, which lists the settings.
package certs

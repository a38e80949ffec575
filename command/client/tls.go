package client

import (
	"crypto/tls"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/node/certs"
)

// clientTLS holds the TLS flags of the client commands.
type clientTLS struct {
	certFile, keyFile, caFile string
	first                     bool
}

// flags returns the TLS flags, which write to t.
func (t *clientTLS) flags(category string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Category: category, Name: "tlscacert",
			Usage: "`FILE` with the CAs that verify the server", DefaultText: "system CAs", Destination: &t.caFile},
		&cli.StringFlag{Category: category, Name: "tlscert",
			Usage: "`FILE` with the client certificate", Destination: &t.certFile},
		&cli.StringFlag{Category: category, Name: "tlskey",
			Usage: "`FILE` with the private key for --tlscert", Destination: &t.keyFile},
		&cli.BoolFlag{Category: category, Name: "tlsfirst",
			Usage: "start the TLS handshake before the server's greeting, as some servers require", Destination: &t.first},
	}
}

// options returns the TLS options for nats.go.
func (t *clientTLS) options() ([]nats.Option, error) {
	if *t == (clientTLS{}) {
		return nil, nil // nats.go detects whether the server requires TLS
	}
	config, err := t.config()
	if err != nil {
		return nil, err
	}
	options := []nats.Option{nats.Secure(config)} // rejects a server without TLS
	if t.first {
		options = append(options, nats.TLSHandshakeFirst())
	}
	return options, nil
}

// config loads the files and returns the TLS configuration.
func (t *clientTLS) config() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.caFile != "" {
		authorities, err := certs.Authorities(t.caFile)
		if err != nil {
			return nil, fmt.Errorf("--tlscacert: %w", err)
		}
		config.RootCAs = authorities
	}
	if t.certFile == "" && t.keyFile == "" {
		return config, nil
	}
	source, err := certs.Load(certs.Files{CertFile: t.certFile, KeyFile: t.keyFile})
	if err != nil {
		return nil, cmdline.TLSError(err)
	}
	config.Certificates = source.Config().Certificates
	return config, nil
}

package command

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/node/certs"
)

// tlsFlags holds the TLS settings of the client port, merged from the file and the flags.
type tlsFlags struct {
	on    bool
	files certs.Files
}

// tlsFlags returns the server's TLS flags.
func (s *settings) tlsFlags() []cli.Flag {
	t := &s.tls
	if s.TLS != nil {
		*t = tlsFlags{true, *s.TLS}
	}
	t.files.AllowPlain = s.AllowPlain
	f := &t.files
	return []cli.Flag{
		&cli.BoolFlag{Category: categoryTLS, Name: "tls",
			Usage: "encrypt the connections of clients, as the other flags here do as well; --tls=false has a file not do it",
			Value: t.on, Destination: &t.on},
		&cli.StringFlag{Category: categoryTLS, Name: "tlscert",
			Usage: "`FILE` with the certificate of the server, and those that lead to its authority", Value: f.CertFile, Destination: &f.CertFile},
		&cli.StringFlag{Category: categoryTLS, Name: "tlskey",
			Usage: "`FILE` with the private key of that", Value: f.KeyFile, Destination: &f.KeyFile},
		&cli.BoolFlag{Category: categoryTLS, Name: "tlsverify",
			Usage: "have clients present a certificate", Value: f.Verify, Destination: &f.Verify},
		&cli.StringFlag{Category: categoryTLS, Name: "tlscacert",
			Usage: "`FILE` with the authorities of certificates of clients", DefaultText: "those of the system", Value: f.CAFile, Destination: &f.CAFile},
	}
}

// applyTLSFlags copies the TLS flags to Settings.
func (s *settings) applyTLSFlags() {
	t, f := &s.tls, &s.tls.files
	switch {
	case s.TLS != nil && !t.on:
		s.TLS = nil
		s.Auth.MapCertificates = false
	case t.on, f.CertFile != "", f.KeyFile != "", f.CAFile != "", f.Verify:
		if _, inFile := s.Where("tls"); s.TLS == nil || !inFile || f.Verify && !s.TLS.Verify {
			f.AllowPlain = f.AllowPlain && f.HasCertificate() // a flag requests TLS from this server, not from a proxy
		}
		s.TLS = f
	}
}

// tlsError attributes an error of certs.Load to the configuration file or to a flag.
func (s *settings) tlsError(err error) error {
	if _, inFile := s.Where("tls"); inFile {
		if !s.TLS.HasCertificate() && !s.AllowPlain {
			err = fmt.Errorf("%w; for a proxy that ends TLS add allow_non_tls: true", err)
		}
		return s.withSource(fmt.Errorf("tls: %w", err))
	}
	return errors.New(tlsFlagNames.Replace(err.Error()))
}

var tlsFlagNames = strings.NewReplacer("cert_file:", "--tlscert:", "key_file:", "--tlskey:", "ca_file:", "--tlscacert:")

// clientTLS holds the TLS flags of the client commands.
type clientTLS struct {
	certFile, keyFile, caFile string
	first                     bool
}

// flags returns the TLS flags, which write to t.
func (t *clientTLS) flags(category string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Category: category, Name: "tlscacert",
			Usage: "`FILE` with the authorities of the server's certificate", DefaultText: "those of the system", Destination: &t.caFile},
		&cli.StringFlag{Category: category, Name: "tlscert",
			Usage: "`FILE` with a certificate to present", Destination: &t.certFile},
		&cli.StringFlag{Category: category, Name: "tlskey",
			Usage: "`FILE` with the private key of that", Destination: &t.keyFile},
		&cli.BoolFlag{Category: category, Name: "tlsfirst",
			Usage: "begin with the handshake, as some servers want it", Destination: &t.first},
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
		return nil, errors.New(tlsFlagNames.Replace(err.Error()))
	}
	config.Certificates = source.Config().Certificates
	return config, nil
}

// withTLS wraps listener in TLS. It calls current for each handshake and never requests a client certificate.
func withTLS(listener net.Listener, current func() *tls.Config) net.Listener {
	return tls.NewListener(listener, &tls.Config{MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			config := current()
			if config == nil {
				return nil, errors.New("there is no certificate any more")
			}
			config = config.Clone()
			config.ClientAuth = tls.NoClientCert
			return config, nil
		}})
}

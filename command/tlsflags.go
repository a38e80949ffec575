package command

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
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
	return cmdline.TLSError(err)
}
